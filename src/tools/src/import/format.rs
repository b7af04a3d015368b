//! Parses import lines (see `docs/import-format.md`), with all validation that needs only one line.
//!
//! A bad optional field is left out. If it may restrict somebody, it gets its strictest value instead, or its line is refused.

use std::path::{Path, PathBuf};
use std::time::{Instant, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use roost_api::imports::{
    ImportDescription, ImportFacts, ImportMember, ImportMessage, ImportRelation,
    ImportRestrictions, ImportSource, ImportUser, MAX_IMPORT_ENTRIES,
};
use roost_config::quote::excerpt;
use roost_protocol::{ConversationKind, Joining, Past, Profile, Retention, Who, build};
use roost_storage::conversations::{MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use roost_storage::files::{FileId, MAX_FILES_PER_MESSAGE};
use roost_storage::legal_holds::MAX_HOLD_NOTE_BYTES;
use roost_storage::members::MAX_BANNED;
use roost_storage::messages::{MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS, MAX_TTL_MS};
use roost_storage::model::DeviceId;
use roost_storage::relations::MAX_GREETING_BYTES;
use serde::{Deserialize, Serialize};

use super::fields::{
    Fields, Object, Parsed, Partial, data, fields, flag, id, into_partial, key, list, message_data,
    object, text, time, user, whole, within, word,
};
use super::files::LocalFile;
use super::findings::{
    SKIPPED_CONVERSATIONS, SKIPPED_LINES, SKIPPED_MEMBERS, SKIPPED_MESSAGES, SKIPPED_PRESERVED,
    SKIPPED_RELATIONS, SKIPPED_USERS,
};
use super::permissions::{label, read_only, terms};
use super::reactions::reactions;
use super::unreadable::not_json;

/// The year 9999.
const FOREVER_MS: u64 = 253_402_300_799_000;
pub(super) const STAND_IN_PREFIX: &str = "deleted-";
const KINDS: &str = "`user`, `relation`, `conversation`, `member` or `message`";

pub(super) enum Line {
    User(UserLine),
    Relation(ImportRelation),
    /// The string in this and the following variants is the conversation's ID in the source system.
    Conversation(String, ConversationLine),
    Member(String, MemberLine),
    Message(String, MessageLine),
}

#[derive(Serialize, Deserialize)]
pub(super) struct UserLine {
    pub(super) user: ImportUser,
    pub(super) picture: Option<LocalFile>,
}

/// A parsed `conversation` line. `created_at_ms` is 0 if absent.
#[derive(Serialize, Deserialize)]
pub(super) struct ConversationLine {
    pub(super) source: ImportSource,
    pub(super) description: ImportDescription,
    /// The users of a direct conversation that has become a group.
    pub(super) readers: Option<Vec<String>>,
    pub(super) picture: Option<LocalFile>,
}

impl ConversationLine {
    /// Keeps the history of a direct conversation that lacks a user, or repeats a pair, as a group in which nobody writes.
    pub(super) fn archive(&mut self, key: String) {
        self.readers = Some(std::mem::take(&mut self.source.users));
        (self.source.kind, self.source.key, self.description.terms) =
            (ConversationKind::Group, Some(key), read_only());
    }
}

/// A parsed `member` line. `joined_at_ms` is 0 if absent.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MemberLine {
    pub(super) member: ImportMember,
    pub(super) read: Option<String>,
    pub(super) read_at_ms: Option<u64>,
    pub(super) cleared_to: Option<String>,
    pub(super) joined_after: Option<String>,
    /// Strict fallbacks for an unreadable clear or join position: assume the newest message.
    pub(super) clears_all: bool,
    pub(super) joins_last: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct MessageLine {
    pub(super) id: String,
    pub(super) message: ImportMessage,
    pub(super) reply_to: Option<String>,
    pub(super) thread: Option<String>,
    pub(super) files: Vec<LocalFile>,
    /// The sort order among pinned messages, if pinned.
    pub(super) pin: Option<u64>,
}

/// The settings and clock used to validate lines.
#[derive(Clone)]
pub(super) struct Context {
    pub(super) folder: PathBuf,
    pub(super) max_file_bytes: u64,
    pub(super) prefix: String,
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

    /// Parses a line. Also returns the counter to increment if the line is skipped.
    pub(super) fn parse(&self, line: &str) -> (&'static str, Partial<Line>) {
        let unreadable = |why| (SKIPPED_LINES, into_partial(Err(why)));
        let shape = || unreadable(format!("a line is an object with one field: {KINDS}"));
        let mut outer = match serde_json::from_str(line) {
            Ok(Object(outer)) => outer,
            Err(why) if why.is_data() => return shape(),
            Err(why) => return unreadable(not_json(line, &why)),
        };
        outer.retain(|(_, json)| *json != "null");
        let [(kind, json)] = &outer[..] else { return shape() };
        let conversation = |f: &mut Fields<'_>, name| {
            f.required(name, |json| {
                key(json, MAX_CONVERSATION_KEY_BYTES.saturating_sub(self.prefix.len()))
            })
        };
        match kind.as_str() {
            "user" => (SKIPPED_USERS, fields(json, |f| Line::User(self.user(f)))),
            "relation" => (SKIPPED_RELATIONS, fields(json, |f| Line::Relation(relation(f)))),
            "conversation" => (
                SKIPPED_CONVERSATIONS,
                fields(json, |f| {
                    let id = conversation(f, "id");
                    Line::Conversation(id.clone(), self.conversation(f, &id))
                }),
            ),
            "member" => (
                SKIPPED_MEMBERS,
                fields(json, |f| Line::Member(conversation(f, "conversation"), self.member(f))),
            ),
            "message" => (
                SKIPPED_MESSAGES,
                fields(json, |f| {
                    let line = Line::Message(conversation(f, "conversation"), self.message(f));
                    f.depends_on(&["expir", "ttl", "delet", "recall"]);
                    line
                }),
            ),
            "preserved" => (SKIPPED_PRESERVED, (None, Vec::new())),
            _ => unreadable(format!("`{}` is an unknown kind of line; use {KINDS}", excerpt(kind))),
        }
    }

    /// Parses a past timestamp, or 0.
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

    /// Parses a picture: either a URL or a local file.
    fn picture(&self, f: &mut Fields<'_>) -> (Option<String>, Option<LocalFile>) {
        let read = |json: &str| {
            if json.starts_with('{') {
                let (file, problems) = LocalFile::parse(json, self);
                return (Some((None, file)), problems);
            }
            into_partial(text(MAX_PICTURE_BYTES)(json).and_then(
                |address| match FileId::of_picture(&address) {
                    Some(_) => Err(
                        "names a file of some cluster; give an object with its `path`".to_owned(),
                    ),
                    None => Ok((Some(address), None)),
                },
            ))
        };
        f.partial("picture", read).unwrap_or_default()
    }

    fn user(&self, f: &mut Fields<'_>) -> UserLine {
        let (id, (address, picture)) = (f.required("id", user), self.picture(f));
        let profile = build!(Profile {
            name: f.optional("name", text(MAX_NAME_BYTES)).map(Into::into),
            picture: address.map(Into::into),
            data: f.or_default("data", data),
        });
        let moment = |json: &str| self.past(json).map(|ms| (ms > 0).then_some(ms));
        let devices = |json: &str| {
            let Object(all) = serde_json::from_str(json).map_err(|_| "is not an object")?;
            within(all.len(), MAX_IMPORT_ENTRIES, "entries")?;
            all.into_iter()
                .map(|(device, json)| {
                    Ok((
                        DeviceId::new(&device).map_err(|_| "has an invalid device ID")?.to_string(),
                        self.past(json)?,
                    ))
                })
                .collect()
        };
        let account = |json: &str| {
            let text = serde_json::from_str::<String>(json).ok();
            let is_hash =
                |it: &String| it.len() == 32 && it.bytes().all(|it| it.is_ascii_hexdigit());
            Ok(text.filter(is_hash).ok_or("is not 32 hexadecimal digits")?.to_ascii_lowercase())
        };
        let mut it = ImportRestrictions {
            suspended: f.or_default("suspended", flag),
            signed_out_at_ms: f.or_default("signed_out_at_ms", moment),
            signed_out_devices: f.or_default("signed_out_devices", devices),
            file_quota: f
                .optional("file_quota", whole)
                .or_else(|| f.has_suspect_field(&["quota"]).then_some(0)),
            deleted_at_ms: f.or_default("deleted_at_ms", moment),
            stand_in: f.or_default("stand_in", flag),
            account: f.optional("account", account),
            guest_until_ms: f.optional("guest_until_ms", time).filter(|ms| *ms > 0),
            guest: f.or_default("guest", flag),
            bot: f.or_default("bot", flag),
            legal_hold: legal_hold(f),
        };
        it.guest |= it.guest_until_ms.is_some() || f.has_suspect_field(&["guest"]);
        f.check(!it.guest || !it.bot, "bot", "and `guest` are mutually exclusive");
        it.bot &= !it.guest;
        let may_stand_in = it.deleted_at_ms.is_some() && id.starts_with(STAND_IN_PREFIX);
        f.check(
            !it.stand_in || may_stand_in,
            "stand_in",
            "needs `deleted_at_ms`, and an ID such as deleted-1",
        );
        it.stand_in &= may_stand_in;
        it.suspended |=
            f.has_suspect_field(&["susp", "delet", "signed_out", "stand_in", "account", "until"]);
        it.file_quota.take_if(|_| it.deleted_at_ms.is_some());
        it.account.take_if(|_| it.deleted_at_ms.is_some());
        UserLine {
            user: ImportUser { id, profile, restrictions: it, ..Default::default() },
            picture,
        }
    }

    fn conversation(&self, f: &mut Fields<'_>, id: &str) -> ConversationLine {
        let kind =
            f.required("kind", |json| word("`direct`, `group` or `channel`")(json).map(Some));
        let mut users = f.users("users", MAX_IMPORT_ENTRIES);
        users.sort();
        let ((address, mut picture), terms) =
            (self.picture(f), f.partial("terms", |json| object(json, terms)));
        let mut it = ImportDescription {
            created_at_ms: f.or_default("created_at_ms", |json| self.past(json)),
            name: f.optional("name", text(MAX_NAME_BYTES)),
            picture: address,
            data: f.or_default("data", data),
            terms: terms.unwrap_or_default(),
            retention: f.or_default("retention", retention),
            banned: f.users("banned", MAX_BANNED),
            label: label(f),
            legal_hold: legal_hold(f),
            ..Default::default()
        };
        if terms.is_none() && f.has_suspect_field(&["term", "histor"]) {
            it.terms = read_only();
            it.terms.history = Some(Past::Joined);
        }
        // The ban list is unreliable, so only admins may add members.
        if f.has_suspect_field(&["banned", "baned", "bans"]) {
            (it.terms.join, it.terms.add) = (None, Some(Who::Admins));
        }
        f.depends_on(&["reten", "ttl", "delet"]);
        it.banned.sort();
        it.banned.dedup();
        let is_direct = kind == Some(ConversationKind::Direct);
        // A managed direct conversation is one of a pair's many, and has a key.
        let has_key = !is_direct || it.terms.managed == Some(true);
        if is_direct {
            f.check(users.len() == 2, "users", "must name the two users of a direct conversation");
        }
        if is_direct && has_key {
            f.check(it.banned.is_empty(), "banned", "is only for groups and channels");
            (it.banned, it.terms.join) =
                (Vec::new(), it.terms.join.filter(|it| *it == Joining::Added));
        } else if is_direct {
            for (name, is_absent) in [
                ("picture", it.picture.is_none() && picture.is_none()),
                ("data", it.data.is_empty()),
                ("terms", it.terms.are_none()),
                ("banned", it.banned.is_empty()),
            ] {
                f.check(is_absent, name, "is only for groups and channels");
            }
            (it.picture, picture, it.data, it.terms, it.banned) = Default::default();
        } else if kind.is_some() {
            f.check(
                users.is_empty(),
                "users",
                "is only for direct conversations; use `member` lines",
            );
            users.clear();
        }
        let key = has_key.then(|| format!("{}{id}", self.prefix));
        let source = ImportSource { kind: kind.unwrap_or_default(), key, users };
        let mut line = ConversationLine { source, description: it, picture, readers: None };
        if is_direct && line.source.users.len() != 2 {
            line.archive(format!("{}{id}", self.prefix));
        }
        line
    }

    fn member(&self, f: &mut Fields<'_>) -> MemberLine {
        let mentions_only = f.or_default("mentions_only", flag);
        let mut member = ImportMember {
            user: f.required("user", user),
            role: f.or_default("role", word("`owner`, `admin` or `member`")),
            joined_at_ms: f.or_default("joined_at_ms", |json| self.past(json)),
            muted_until_ms: f.optional("muted_until_ms", time),
            quiet: f.or_default("quiet", flag) || mentions_only,
            mentions_only,
            pinned: f.or_default("pinned", flag),
            hidden: f.or_default("hidden", flag),
            marked_unread: f.or_default("marked_unread", flag),
            left: f.or_default("left", flag),
            label: label(f),
            ..Default::default()
        };
        let (read, read_at_ms) =
            (f.optional("read", id), f.optional("read_at_ms", |json| self.past(json)));
        f.check(
            read.is_none() || read_at_ms.is_none(),
            "read",
            "and `read_at_ms` are mutually exclusive",
        );
        let [cleared_to, joined_after] =
            ["cleared_to", "joined_after"].map(|name| f.optional(name, id));
        if f.has_suspect_field(&["mute"]) {
            member.muted_until_ms = Some(FOREVER_MS);
        }
        member.left |= f.has_suspect_field(&["left", "delet", "remov"]);
        let (clears_all, joins_last) =
            (f.has_suspect_field(&["clear"]), f.has_suspect_field(&["join"]));
        MemberLine { member, read, read_at_ms, cleared_to, joined_after, clears_all, joins_last }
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
        let message = ImportMessage {
            sender: match system {
                true => f.optional("sender", user).unwrap_or_else(|| "system".to_owned()),
                false => f.required("sender", user),
            },
            client_id: f.optional("client_id", id).unwrap_or_else(|| own.clone()),
            at_ms: f.required("at_ms", |json| {
                Some(self.past(json)?).filter(|ms| *ms > 0).ok_or_else(|| "is 0".to_owned())
            }),
            body,
            body_base64,
            content_type: f.optional("content_type", text(MAX_CONTENT_TYPE_BYTES)),
            mentions: f.users("mentions", MAX_MENTIONS),
            data: f.or_default("data", message_data),
            silent: silent && !system,
            system,
            notify: notify && system && !silent,
            mention_all: f.or_default("mention_all", flag),
            interrupted: f.or_default("interrupted", flag),
            is_final: f.or_default("final", flag) || f.is_bad("final"),
            edited_at_ms: f.optional("edited_at_ms", |json| self.past(json)).filter(|ms| *ms > 0),
            expires_at_ms: f.optional("expires_at_ms", time).filter(|ms| *ms > 0),
            reactions: f.partial("reactions", reactions).unwrap_or_default(),
            ..Default::default()
        };
        // Only an export's readers need it.
        f.optional("written_at_ms", time);
        if let Some(ends_ms) = message.expires_at_ms.filter(|_| message.at_ms > 0) {
            let fits = (1..=MAX_TTL_MS).contains(&ends_ms.saturating_sub(message.at_ms));
            f.check(fits, "expires_at_ms", "is not within ten years after `at_ms`");
        }
        MessageLine {
            reply_to: f.optional("reply_to", id),
            // Some systems have a thread's first message name itself.
            thread: f.optional("thread", id).filter(|root| *root != own),
            files: f
                .partial("files", |json| {
                    list(json, MAX_FILES_PER_MESSAGE, |json| LocalFile::parse(json, self))
                })
                .unwrap_or_default(),
            pin: {
                let order = f.optional("pin_order", whole);
                f.or_default("pinned", flag).then_some(order.unwrap_or(0))
            },
            id: own,
            message,
        }
    }
}

fn relation(f: &mut Fields<'_>) -> ImportRelation {
    let it = ImportRelation {
        user: f.required("user", user),
        other: f.required("other", user),
        contact: f.or_default("contact", flag),
        asked: f.or_default("asked", flag),
        text: f.optional("text", text(MAX_GREETING_BYTES)),
        remark: f.optional("remark", text(MAX_NAME_BYTES)),
        blocked: f.or_default("blocked", flag) || f.has_suspect_field(&["block"]),
    };
    f.check(it.user != it.other || it.user.is_empty(), "other", "is the user itself");
    f.refuse_if_bad("other");
    it
}

/// The note of a legal hold. A hold that is in doubt is placed, since that keeps the data.
fn legal_hold(f: &mut Fields<'_>) -> Option<String> {
    f.exact("legal_hold", text(MAX_HOLD_NOTE_BYTES))
        .or_else(|| f.has_suspect_field(&["hold"]).then(String::new))
}

fn retention(json: &str) -> Parsed<Retention> {
    match json {
        "\"forever\"" => Ok(Retention::Forever),
        "\"until_delivered\"" => {
            Err("cannot be `until_delivered`, which would delete the history at once".to_owned())
        }
        _ => match object(json, |f| f.required("ttl_ms", whole)) {
            (_, problems) if !problems.is_empty() => Err(problems.concat()),
            (Some(ttl_ms @ 1..=MAX_TTL_MS), _) => Ok(Retention::Ttl { ttl_ms }),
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
    f.refuse_if_bad("body");
    if body.is_empty() {
        f.refuse_if_bad("body_base64");
    }
    match bytes.map_or(Ok(body), String::from_utf8) {
        Ok(text) => (Some(text), None),
        Err(binary) => (None, Some(STANDARD.encode(binary.as_bytes()))),
    }
}
