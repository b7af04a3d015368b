//! Tells administrators whether somebody has an ID, who else may be meant, and which invitations are open.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::directory::{
    MAX_LOOKUPS, SimilarUser, UserLookup, UserState, UserStatus, UserStatuses,
};
use roost_api::sign_in::{InvitationsQuery, OpenInvitation, OpenInvitations};
use roost_config::auth::Rights;
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{ErrorBody, Reason};
use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::store::View;

use super::record::{Open, Record};
use super::session;
use crate::SignIn;
use crate::needs::directory::{bad_cursor, parse_cursor, user_entry};
use crate::needs::limits::{check_count, check_text};
use crate::needs::people::visible_name;
use crate::needs::reads::page_limit;
use crate::needs::settings::decode;
use crate::needs::{Admin, Backend};

/// The IDs of one lookup that get near matches, each of which compares all names.
const MAX_WITH_SIMILAR: usize = 10;
/// The conversations in which a user without a profile or a device is checked for having written.
const MAX_CONVERSATIONS: usize = 8;
/// The records that are read for a page of invitations that stays empty.
const MAX_SCANNED: usize = 10_000;

fn status(view: &View<'_>, id: String, now_ms: u64) -> Result<UserStatus, Fault> {
    let Ok(user) = UserId::new(&id) else { return Ok(UserStatus { id, ..UserStatus::default() }) };
    let entry = user_entry(view, user.clone())?;
    let record: Record = decode(view.invitations(&user)?.as_ref()).unwrap_or_default();
    // Writing marks as read too, also by a backend or an import.
    let has_written = || {
        let (some, more) = view.conversations(&user, None, MAX_CONVERSATIONS, now_ms)?;
        Ok::<_, Fault>(more || some.iter().any(|it| it.read > 0))
    };
    // A command such as `roost group list --as` connects in a name that may be mistyped.
    let devices = view.devices(&user)?;
    let is_only_tried = !devices.is_empty()
        && devices.iter().all(|(id, _)| id.is_passive())
        && entry.profile.name.is_none()
        && view.conversations(&user, None, 1, now_ms)?.0.is_empty();
    let state = if view.deleted_to_ms(&user)? == Some(u64::MAX) {
        UserState::Deleted
    } else if is_only_tried && record.invitations.is_empty() || !view.has_user(&user)? {
        UserState::Unknown
    } else if entry.last_seen_at_ms.is_none()
        && record.invitations.iter().any(|it| is_open(it, now_ms))
    {
        UserState::Invited
    } else if entry.last_seen_at_ms.is_some() || entry.profile.name.is_some() || has_written()? {
        UserState::Active
    } else {
        UserState::Named
    };
    let (name, last_seen_at_ms) = (visible_name(&entry.profile), entry.last_seen_at_ms);
    Ok(UserStatus {
        id,
        state,
        name,
        kind: entry.profile.kind,
        guest_until_ms: entry.guest_until_ms,
        suspended: entry.suspended,
        last_seen_at_ms,
        similar: Vec::new(),
    })
}

/// Whether an administrator has made it, and it is neither used nor expired.
fn is_open(invitation: &Open, now_ms: u64) -> bool {
    invitation.from.is_none() && invitation.used_by.is_none() && invitation.expires_at_ms > now_ms
}

fn name_of(view: &View<'_>, user: &UserId) -> Result<Option<String>, Fault> {
    Ok(visible_name(&user_entry(view, user.clone())?.profile))
}

impl SignIn {
    /// What the cluster has under some IDs.
    pub async fn look_up_users(
        &self,
        by: &Backend,
        request: UserLookup,
    ) -> Result<UserStatuses, ErrorBody> {
        check_count("users", request.users.len(), MAX_LOOKUPS)?;
        request.users.iter().try_for_each(|id| check_text("users", Some(id), MAX_NAME_BYTES))?;
        self.read_barrier_unless(request.local).await?;
        let (now_ms, with_similar) =
            (self.unix_ms(), if request.exact { 0 } else { MAX_WITH_SIMILAR });
        let read = self.reads.view(move |view| {
            request.users.into_iter().map(|id| status(view, id, now_ms)).collect()
        });
        let mut users: Vec<UserStatus> = read.await?;
        let is_doubtful = |it: &&mut UserStatus| {
            matches!(it.state, UserState::Unknown | UserState::Named) && !it.id.trim().is_empty()
        };
        for user in users.iter_mut().filter(is_doubtful).take(with_similar) {
            let similar = self.similar_users(by, user.id.clone()).await?;
            let read = self.reads.view(move |view| {
                let named =
                    |user| Ok(SimilarUser { name: name_of(view, &user)?, id: user.to_string() });
                similar.into_iter().map(named).collect()
            });
            user.similar = read.await?;
        }
        Ok(UserStatuses { users })
    }

    /// A page of the open invitations that administrators have made.
    pub async fn open_invitations(
        &self,
        _: &Admin,
        query: InvitationsQuery,
    ) -> Result<OpenInvitations, ErrorBody> {
        let after = String::from_utf8(parse_cursor(query.after.as_deref())?);
        let mut after = UserId::new(after.map_err(|_| bad_cursor())?).ok();
        let limit = page_limit(query.limit)?;
        self.read_barrier_unless(query.local).await?;
        let now_ms = self.unix_ms();
        let read = self.reads.view(move |view| {
            let mut open = Vec::new();
            // Everybody who has signed in has a record, and few have an open invitation.
            for _ in 0..MAX_SCANNED / limit {
                let records = view.invitations_after(after.as_ref(), limit)?;
                after = records.get(limit - 1).map(|(user, _)| user.clone());
                for (user, bytes) in records {
                    let record: Record = decode(Some(&bytes)).unwrap_or_default();
                    for invitation in
                        record.invitations.into_iter().filter(|it| is_open(it, now_ms))
                    {
                        open.push((user.clone(), name_of(view, &user)?, invitation));
                    }
                }
                if after.is_none() || !open.is_empty() {
                    break;
                }
            }
            Ok((open, after))
        });
        let (open, last) = read.await?;
        let usable =
            open.into_iter().filter(|(user, _, invitation)| !self.is_revoked(user, invitation));
        let invitations = usable.map(|(user, name, invitation)| OpenInvitation {
            name: name.unwrap_or_else(|| user.to_string()),
            user: user.to_string(),
            created_at_ms: invitation.created_at_ms,
            expires_at_ms: invitation.expires_at_ms,
        });
        Ok(OpenInvitations {
            invitations: invitations.collect(),
            next: last.map(|user| URL_SAFE_NO_PAD.encode(user.as_str())),
        })
    }

    /// A suspension does not count, since the link works again after it.
    fn is_revoked(&self, user: &UserId, invitation: &Open) -> bool {
        let issued = (invitation.created_at_ms, invitation.provenance());
        let lease =
            session::lease_of(self, (user, Some(&invitation.device())), Rights::User, issued);
        lease.why_ended(self).is_some_and(|why| why.reason != Some(Reason::Suspended))
            || self.settings().get().revocations.check_user_token(invitation.created_at_ms).is_err()
    }
}
