//! The lines of an import, as `docs/import-format.md` describes them. Everything that one line alone can get wrong is found here.

use std::path::{Path, PathBuf};
use std::time::{Instant, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use roost_api::imports::{
    ImportDescription, ImportFacts, ImportMember, ImportMessage, ImportReaction, ImportRelation,
    ImportSource, ImportUser,
};
use roost_config::quote::excerpt;
use roost_protocol::build;
use roost_protocol::current::{ConversationKind, Profile, Retention, Terms};
use roost_storage::imports::MAX_STEP_REACTIONS;
use roost_storage::limits::{
    MAX_BANNED, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_CONVERSATION_KEY_BYTES,
    MAX_FILES_PER_MESSAGE, MAX_GREETING_BYTES, MAX_MENTIONS, MAX_NAME_BYTES, MAX_PICTURE_BYTES,
    MAX_REACTION_BYTES, MAX_REACTIONS, MAX_TTL_MS,
};
use roost_storage::model::FileId;
use serde::{Deserialize, Serialize};

use super::fields::{
    Fields, Object, Parsed, data, fields, flag, id, key, list, object, text, time, user, whole,
    within, word,
};
use super::files::LocalFile;

const KINDS: &str = "`user`, `relation`, `conversation`, `member` or `message`";

pub(super) enum Line {
    User(UserLine),
    Relation(ImportRelation),
    /// These three with the old ID of their conversation.
    Conversation(String, ConversationLine),
    Member(String, MemberLine),
    Message(String, MessageLine),
}

#[derive(Serialize, Deserialize)]
pub(super) struct UserLine {
    pub(super) user: ImportUser,
    pub(super) picture: Option<LocalFile>,
}

/// Its time is 0 if none is given.
#[derive(Serialize, Deserialize)]
pub(super) struct ConversationLine {
    pub(super) source: ImportSource,
    pub(super) description: ImportDescription,
    pub(super) picture: Option<LocalFile>,
}

/// Its time is 0 if none is given.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MemberLine {
    pub(super) member: ImportMember,
    pub(super) read: Option<String>,
    pub(super) read_at_ms: Option<u64>,
    pub(super) cleared_to: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct MessageLine {
    pub(super) id: String,
    pub(super) message: ImportMessage,
    pub(super) reply_to: Option<String>,
    pub(super) thread: Option<String>,
    pub(super) files: Vec<LocalFile>,
    pub(super) pinned: bool,
}

/// What lines are checked against.
#[derive(Clone)]
pub(super) struct Context {
    pub(super) folder: PathBuf,
    pub(super) max_file_bytes: u64,
    prefix: String,
    /// The time in milliseconds since the Unix epoch, at some instant.
    clock: (u64, Instant),
}

impl Context {
    pub(super) fn new(folder: &Path, prefix: &str) -> Self {
        let clock = (UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64, Instant::now());
        Self {
            folder: folder.to_owned(),
            max_file_bytes: u64::MAX,
            prefix: prefix.to_owned(),
            clock,
        }
    }

    pub(super) fn learn(&mut self, facts: &ImportFacts) {
        (self.max_file_bytes, self.clock) = (facts.max_file_bytes, (facts.now_ms, Instant::now()));
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.clock.0 + self.clock.1.elapsed().as_millis() as u64
    }

    /// Reads a line, or returns all of its problems.
    pub(super) fn parse(&self, line: &str) -> Result<Line, Vec<String>> {
        let shape = || vec![format!("a line is an object with one field: {KINDS}")];
        let Object(mut outer) = serde_json::from_str(line).map_err(|why| match why.is_data() {
            true => shape(),
            false => vec![not_json(line, &why)],
        })?;
        outer.retain(|(_, json)| *json != "null");
        let [(kind, json)] = &outer[..] else { return Err(shape()) };
        let conversation = |f: &mut Fields<'_>, name| {
            f.required(name, |json| {
                key(json, MAX_CONVERSATION_KEY_BYTES.saturating_sub(self.prefix.len()))
            })
        };
        match kind.as_str() {
            "user" => fields(json, |f| Line::User(self.user(f))),
            "relation" => fields(json, |f| Line::Relation(relation(f))),
            "conversation" => fields(json, |f| {
                let id = conversation(f, "id");
                Line::Conversation(id.clone(), self.conversation(f, &id))
            }),
            "member" => {
                fields(json, |f| Line::Member(conversation(f, "conversation"), self.member(f)))
            }
            "message" => {
                fields(json, |f| Line::Message(conversation(f, "conversation"), self.message(f)))
            }
            _ => Err(vec![format!("`{}` is an unknown kind of line; use {KINDS}", excerpt(kind))]),
        }
    }

    /// A time that has passed, or 0.
    fn past(&self, json: &str) -> Parsed<u64> {
        match (time(json)?, self.now_ms()) {
            (ms, now_ms) if ms / 100 > now_ms => {
                Err("is in the future, and looks like microseconds".to_owned())
            }
            (ms, now_ms) if ms > now_ms => {
                Err(format!("is in the future: {}", crate::output::time(ms)))
            }
            (ms, _) => Ok(ms),
        }
    }

    /// An address or a file.
    fn picture(&self, f: &mut Fields<'_>) -> (Option<String>, Option<LocalFile>) {
        f.or_default("picture", |json| {
            if json.starts_with('{') {
                return Ok((None, Some(LocalFile::parse(json, self)?)));
            }
            let address = text(MAX_PICTURE_BYTES)(json)?;
            match FileId::of_picture(&address) {
                Some(_) => {
                    Err("names a file of some cluster; give an object with its `path`".to_owned())
                }
                None => Ok((Some(address), None)),
            }
        })
    }

    fn user(&self, f: &mut Fields<'_>) -> UserLine {
        let (id, (address, picture)) = (f.required("id", user), self.picture(f));
        let profile = build!(Profile {
            name: f.optional("name", text(MAX_NAME_BYTES)).map(Into::into),
            picture: address.map(Into::into),
            data: f.or_default("data", data),
        });
        UserLine { user: build!(ImportUser { id, profile }), picture }
    }

    fn conversation(&self, f: &mut Fields<'_>, id: &str) -> ConversationLine {
        let kind =
            f.required("kind", |json| word("`direct`, `group` or `channel`")(json).map(Some));
        let mut users = f.or_default("users", |json| list(json, 2, user));
        users.sort();
        let (address, picture) = self.picture(f);
        let mut it = build!(ImportDescription {
            created_at_ms: f.or_default("created_at_ms", |json| self.past(json)),
            name: f.optional("name", text(MAX_NAME_BYTES)),
            picture: address,
            data: f.or_default("data", data),
            terms: f.or_default("terms", |json| object(json, terms)),
            retention: f.or_default("retention", retention),
            banned: f.or_default("banned", |json| list(json, MAX_BANNED, user)),
        });
        it.banned.sort();
        it.banned.dedup();
        let is_direct = kind == Some(ConversationKind::Direct);
        if is_direct {
            f.check(users.len() == 2, "users", "must name the two users of a direct conversation");
            for (name, is_absent) in [
                ("picture", it.picture.is_none() && picture.is_none()),
                ("data", it.data.is_empty()),
                ("terms", it.terms.are_none()),
                ("banned", it.banned.is_empty()),
            ] {
                f.check(is_absent, name, "is only for groups and channels");
            }
        } else if kind.is_some() {
            f.check(
                users.is_empty(),
                "users",
                "is only for direct conversations; use `member` lines",
            );
        }
        let key = (!is_direct).then(|| format!("{}{id}", self.prefix));
        let source = build!(ImportSource { kind: kind.unwrap_or_default(), key, users });
        ConversationLine { source, description: it, picture }
    }

    fn member(&self, f: &mut Fields<'_>) -> MemberLine {
        let mentions_only = f.or_default("mentions_only", flag);
        let member = build!(ImportMember {
            user: f.required("user", user),
            role: f.or_default("role", word("`owner`, `admin` or `member`")),
            joined_at_ms: f.or_default("joined_at_ms", |json| self.past(json)),
            muted_until_ms: f.optional("muted_until_ms", time),
            quiet: f.or_default("quiet", flag) || mentions_only,
            mentions_only,
            pinned: f.or_default("pinned", flag),
            hidden: f.or_default("hidden", flag),
        });
        let (read, read_at_ms) =
            (f.optional("read", id), f.optional("read_at_ms", |json| self.past(json)));
        f.check(
            read.is_none() || read_at_ms.is_none(),
            "read",
            "and `read_at_ms` are mutually exclusive",
        );
        MemberLine { member, read, read_at_ms, cleared_to: f.optional("cleared_to", id) }
    }

    fn message(&self, f: &mut Fields<'_>) -> MessageLine {
        let (own, system) = (f.required("id", id), f.or_default("system", flag));
        let (silent, notify) = (f.or_default("silent", flag), f.or_default("notify", flag));
        f.check(
            !notify || system && !silent,
            "notify",
            "is for `system` messages that are not `silent`",
        );
        let (body, body_base64) = body(f);
        let message = build!(ImportMessage {
            sender: match system {
                true => f.optional("sender", user).unwrap_or_else(|| "system".to_owned()),
                false => f.required("sender", user),
            },
            client_id: f.optional("client_id", id).unwrap_or_else(|| own.clone()),
            at_ms: f.required("at_ms", |json| Some(self.past(json)?)
                .filter(|ms| *ms > 0)
                .ok_or_else(|| "is 0".to_owned())),
            body,
            body_base64,
            content_type: f.optional("content_type", text(MAX_CONTENT_TYPE_BYTES)),
            mentions: f.or_default("mentions", |json| list(json, MAX_MENTIONS, user)),
            data: f.or_default("data", data),
            silent: silent && !system,
            system,
            notify,
            edited_at_ms: f.optional("edited_at_ms", |json| self.past(json)).filter(|ms| *ms > 0),
            expires_at_ms: f.optional("expires_at_ms", time).filter(|ms| *ms > 0),
            reactions: f.or_default("reactions", reactions),
        });
        if let Some(ends_ms) = message.expires_at_ms.filter(|_| message.at_ms > 0) {
            let fits = (1..=MAX_TTL_MS).contains(&ends_ms.saturating_sub(message.at_ms));
            f.check(fits, "expires_at_ms", "is not within ten years after `at_ms`");
        }
        MessageLine {
            reply_to: f.optional("reply_to", id),
            // Some systems have a thread's first message name itself.
            thread: f.optional("thread", id).filter(|root| *root != own),
            files: f.or_default("files", |json| {
                list(json, MAX_FILES_PER_MESSAGE, |json| LocalFile::parse(json, self))
            }),
            pinned: f.or_default("pinned", flag),
            id: own,
            message,
        }
    }
}

fn not_json(line: &str, why: &serde_json::Error) -> String {
    let (before, rest) = line.split_at_checked(why.column().saturating_sub(1)).unwrap_or_default();
    let is_at = |starts: &[&str]| starts.iter().any(|start| rest.starts_with(start));
    let hint = match () {
        () if is_at(&["```"]) => "; remove the Markdown code fence",
        () if is_at(&["//", "/*", "#"]) => "; JSON has no comments",
        () if is_at(&["NaN", "Infinity"]) => {
            "; JSON has no NaN or Infinity, so write a number or null"
        }
        () if is_at(&["'"]) => "; JSON has double quotes, not single ones",
        () if !why.is_eof()
            && (rest == "," || is_at(&["}", "]"]) && before.trim_end().ends_with(',')) =>
        {
            "; remove the trailing comma"
        }
        () if why.is_eof() => "; it ends early, but each record must be on one line",
        () if line.starts_with("JSON_OBJECT") => "; run the SQL client with --skip-column-names",
        () if line.contains("\\\\\"") => {
            "; if an SQL client doubled its backslashes, run that with --raw"
        }
        () => "",
    };
    format!("invalid JSON at column {}{hint}", why.column())
}

fn relation(f: &mut Fields<'_>) -> ImportRelation {
    let it = build!(ImportRelation {
        user: f.required("user", user),
        other: f.required("other", user),
        contact: f.or_default("contact", flag),
        asked: f.or_default("asked", flag),
        text: f.optional("text", text(MAX_GREETING_BYTES)),
        remark: f.optional("remark", text(MAX_NAME_BYTES)),
        blocked: f.or_default("blocked", flag),
    });
    f.check(it.user != it.other || it.user.is_empty(), "other", "is the user itself");
    it
}

fn terms(f: &mut Fields<'_>) -> Terms {
    let [write, add, change] =
        ["write", "add", "change"].map(|name| f.optional(name, word("`members` or `admins`")));
    let history = f.optional("history", word("`all` or `joined`"));
    build!(Terms {
        write,
        add,
        change,
        history,
        join: f.optional("join", word("`added` or `anyone`"))
    })
}

fn retention(json: &str) -> Parsed<Retention> {
    match json {
        "\"forever\"" => Ok(Retention::Forever),
        "\"until_delivered\"" => {
            Err("cannot be `until_delivered`, which would delete the history at once".to_owned())
        }
        _ => match object(json, |f| f.required("ttl_ms", whole))? {
            ttl_ms @ 1..=MAX_TTL_MS => Ok(Retention::Ttl { ttl_ms }),
            _ => Err(format!("must have a `ttl_ms` from 1 to {MAX_TTL_MS}")),
        },
    }
}

/// A body as text, or as base64 if it is no text.
fn body(f: &mut Fields<'_>) -> (Option<String>, Option<String>) {
    f.check(["body", "body_base64", "files"].iter().any(|name| f.has(name)), "body", "is missing");
    let body = f.exact("body", text(MAX_BODY_BYTES)).unwrap_or_default();
    let bytes = f.optional("body_base64", |json| {
        // MySQL's TO_BASE64 breaks lines.
        let digits = text(usize::MAX)(json)?.replace(['\r', '\n'], "");
        let bytes =
            STANDARD_NO_PAD.decode(digits.trim_end_matches('=')).map_err(|_| "is not base64")?;
        within(bytes.len(), MAX_BODY_BYTES, "bytes").map(|()| bytes)
    });
    f.check(body.is_empty() || bytes.is_none(), "body", "and `body_base64` are mutually exclusive");
    match bytes.map_or(Ok(body), String::from_utf8) {
        Ok(text) => (Some(text), None),
        Err(binary) => (None, Some(STANDARD.encode(binary.as_bytes()))),
    }
}

/// Entries with the same reaction are merged, so a table's rows can be listed as they are.
fn reactions(json: &str) -> Parsed<Vec<ImportReaction>> {
    let entry = |f: &mut Fields<'_>| {
        f.check(f.has("user") || f.has("users"), "users", "is missing");
        let mut users = f.or_default("users", |json| list(json, MAX_STEP_REACTIONS, user));
        users.extend(f.optional("user", user));
        build!(ImportReaction {
            reaction: f.required("reaction", |json| key(json, MAX_REACTION_BYTES)),
            users
        })
    };
    let mut all: Vec<ImportReaction> = Vec::new();
    for one in list(json, MAX_STEP_REACTIONS, |json| object(json, entry))? {
        match all.iter_mut().find(|known| known.reaction == one.reaction) {
            Some(known) => known.users.extend(one.users),
            None => all.push(one),
        }
    }
    for one in &mut all {
        one.users.sort();
        one.users.dedup();
    }
    within(all.len(), MAX_REACTIONS, "different ones")?;
    within(all.iter().map(|it| it.users.len()).sum(), MAX_STEP_REACTIONS, "users").map(|()| all)
}
