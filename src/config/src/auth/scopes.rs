//! Scopes, which limit a backend token to some operations, and to one conversation.

use std::fmt;

use clap::ValueEnum;
use roost_storage::model::ConversationId;
use serde::Deserialize;

use super::AuthError;

/// A group of backend operations that a token can be limited to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub enum Scope {
    /// Issue tokens for any user
    Tokens,
    /// Read conversations, messages, files, users and presence
    Read,
    /// Send, edit and recall messages, and upload files
    Send,
    /// Read the event feed
    Feed,
    /// Create, change and delete conversations, and manage their members
    Conversations,
    /// Sign out and suspend users, and manage their devices, profiles, relations and files
    Users,
    /// Delete users, and allow their IDs again
    DeleteUsers,
    /// Read, make and close reports
    Reports,
    /// Read and bind WeChat followers
    Wechat,
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

/// All that a limited token may do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scopes {
    pub(super) granted: Vec<Scope>,
    pub(super) conversation: Option<ConversationId>,
}

impl Scopes {
    /// The scopes that can be limited to one conversation.
    pub const OF_ONE_CONVERSATION: [Scope; 2] = [Scope::Read, Scope::Feed];

    /// `None` if neither limit is given. A conversation alone implies [`Scope::Read`].
    pub fn new(granted: Option<Vec<Scope>>, conversation: Option<ConversationId>) -> Option<Self> {
        let mut granted = granted.or_else(|| conversation.is_some().then(|| vec![Scope::Read]))?;
        granted.retain(|scope| conversation.is_none() || Self::OF_ONE_CONVERSATION.contains(scope));
        Some(Self { granted, conversation })
    }

    /// Reads a token's claims. A name that this version does not know grants nothing.
    pub(super) fn from_claims(
        names: Option<&serde_json::Value>,
        conversation: Option<&serde_json::Value>,
    ) -> Result<Option<Self>, AuthError> {
        let known = |name: &str| Scope::from_str(name, false).ok();
        let granted = names.map(|names| match names.as_str() {
            Some(text) => Ok(text.split_whitespace().filter_map(known).collect()),
            None => Vec::<&str>::deserialize(names)
                .map(|names| names.into_iter().filter_map(known).collect())
                .map_err(|_| AuthError::Claim("roost_scopes")),
        });
        let conversation = conversation.map(|id| {
            let id = id.as_str().and_then(|id| ConversationId::new(id).ok());
            id.ok_or(AuthError::Claim("roost_conversation"))
        });
        Ok(Self::new(granted.transpose()?, conversation.transpose()?))
    }

    /// Whether a scope is granted.
    pub fn has(&self, scope: Scope) -> bool {
        self.granted.contains(&scope)
    }

    /// The only conversation that may be read, if there is such a limit.
    pub fn conversation(&self) -> Option<&ConversationId> {
        self.conversation.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_malformed_or_unknown_limit_never_grants_more() {
        let granted = |names, conversation: Option<serde_json::Value>| {
            Scopes::from_claims(Some(&names), conversation.as_ref()).map(|it| it.unwrap().granted)
        };
        assert_eq!(granted(json!(["send", "later", "READ"]), None), Ok(vec![Scope::Send]));
        assert_eq!(granted(json!(" feed  read"), None), Ok(vec![Scope::Feed, Scope::Read]));
        assert_eq!(granted(json!([]), Some(json!("g"))), Ok(Vec::new()));
        assert_eq!(granted(json!(["tokens", "feed"]), Some(json!("g"))), Ok(vec![Scope::Feed]));
        for malformed in [json!(null), json!(true), json!([1]), json!({ "read": true })] {
            assert_eq!(granted(malformed.clone(), None), Err(AuthError::Claim("roost_scopes")));
            let refused = granted(json!(["read"]), Some(malformed));
            assert_eq!(refused, Err(AuthError::Claim("roost_conversation")));
        }
    }
}
