//! Converts import requests into Raft log commands. The store enforces their limits.

use roost_api::imports::{
    ImportDescription, ImportMember, ImportMessage, ImportPart, ImportRelation, ImportSource,
    ImportUser, MAX_IMPORT_ENTRIES,
};
use roost_protocol::limits::{MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use roost_protocol::{ConversationKind, ErrorBody, FileRef, Profile};
use roost_storage::files::FileId;
use roost_storage::governance::Governance;
use roost_storage::imports::{
    Description, Details, FormerMember, Import, ImportedMember, ImportedMessage, ImportedRelation,
    Position, Restriction, Source, Step,
};
use roost_storage::messages::{Extras, Progress};
use roost_storage::model::UserId;

use crate::conversations::{governance, terms};
use crate::convert::{client_id, device_id, user_id};
use crate::errors::{bad_request, field};
use crate::limits::{check_count, check_data, check_text};
use crate::messages::message_body;
use crate::messages::send::tone;
use crate::profiles::stored::encode_profile;
use crate::{files, members, retention};
use roost_storage::users::UserKind;

pub(super) fn users<T: FromIterator<UserId>>(name: &str, ids: &[String]) -> Result<T, ErrorBody> {
    field(name, ids.iter().map(|id| user_id(id)).collect())
}

pub(super) fn user(
    ImportUser { id, profile, replace, restrictions: it, .. }: &ImportUser,
) -> Result<Vec<Import>, ErrorBody> {
    check_text("name", profile.name.as_deref(), MAX_NAME_BYTES)?;
    check_text("picture", profile.picture.as_deref(), MAX_PICTURE_BYTES)?;
    check_data(&profile.data)?;
    check_count("signed_out_devices", it.signed_out_devices.len(), MAX_IMPORT_ENTRIES)?;
    let (user, picture) = (user_id(id)?, profile.picture.as_deref().and_then(FileId::of_picture));
    let profile = (*profile != Profile::default()).then(|| encode_profile(profile));
    let mut restrictions = Vec::from_iter(
        it.signed_out_at_ms.map(|at_ms| Restriction::SignOut { device: None, at_ms }),
    );
    for (device, &at_ms) in &it.signed_out_devices {
        restrictions.push(Restriction::SignOut { device: Some(device_id(device)?), at_ms });
    }
    restrictions.extend(it.suspended.then_some(Restriction::Suspension));
    restrictions.extend(it.legal_hold.as_ref().map(|note| Restriction::Hold(note.into())));
    let is_guest = it.guest || it.guest_until_ms.is_some();
    let kind = is_guest.then_some(UserKind::Guest { until_ms: it.guest_until_ms });
    restrictions.extend(kind.or(it.bot.then_some(UserKind::Bot)).map(Restriction::Kind));
    restrictions.extend(it.file_quota.map(Restriction::FileQuota));
    if let Some(account) = &it.account {
        let account = u128::from_str_radix(account, 16).ok().filter(|_| account.len() == 32);
        let invalid = || bad_request("`account` must have 32 hexadecimal digits");
        restrictions.push(Restriction::Binding(account.ok_or_else(invalid)?));
    }
    restrictions.extend(it.deleted_at_ms.map(|at_ms| {
        if it.stand_in { Restriction::StandIn { at_ms } } else { Restriction::Deletion { at_ms } }
    }));
    let mut steps: Vec<_> = restrictions
        .into_iter()
        .map(|restriction| Import::Restrict { user: user.clone(), restriction })
        .collect();
    if it.deleted_at_ms.is_none() {
        steps.insert(
            0,
            if *replace {
                Import::ReplaceProfile { user, profile, picture }
            } else {
                Import::User { user, profile, picture }
            },
        );
    }
    Ok(steps)
}

pub(super) fn relation(it: ImportRelation) -> Result<Vec<Import>, ErrorBody> {
    let (user, other) = (user_id(&it.user)?, user_id(&it.other)?);
    let facts = [
        it.contact.then_some(ImportedRelation::Contact),
        it.asked.then(|| ImportedRelation::Request(it.text.unwrap_or_default().into())),
        it.remark.map(|remark| ImportedRelation::Remark(remark.into())),
        it.blocked.then_some(ImportedRelation::Block),
    ];
    let step = |relation| Import::Relation { user: user.clone(), other: other.clone(), relation };
    Ok(facts.into_iter().flatten().map(step).collect())
}

pub(super) fn source(it: &ImportSource) -> Result<Source, ErrorBody> {
    check_text("key", it.key.as_deref(), MAX_CONVERSATION_KEY_BYTES)?;
    match (it.kind, &it.key, &it.users[..]) {
        (ConversationKind::Direct, None, [a, b]) => Ok(Source::Direct([user_id(a)?, user_id(b)?])),
        (ConversationKind::Direct, Some(key), [a, b]) => {
            Ok(Source::KeyedDirect(key.into(), [user_id(a)?, user_id(b)?]))
        }
        (ConversationKind::Group, Some(key), []) => Ok(Source::Group(key.into())),
        (ConversationKind::Channel, Some(key), []) => Ok(Source::Channel(key.into())),
        _ => Err(bad_request("a direct conversation has two `users`, and any other a `key`")),
    }
}

/// Converts one part of a conversation into import commands. `has_details` says whether the active
/// state machine version supports `Details`. If not, a step that needs them is rejected.
pub(super) fn part(source: &Source, mut part: ImportPart) -> Result<Vec<Import>, ErrorBody> {
    let mut at = Position::new(part.after, field("after_hash", hash(&part.after_hash))?);
    let expected =
        field("restrictions_hash", part.restrictions_hash.as_deref().map(hash).transpose())?;
    let mut steps = Vec::from_iter((part.after == 0).then(|| match (part.adopt, expected) {
        (true, Some(restrictions)) => {
            Import::AdoptUnchanged { source: source.clone(), restrictions }
        }
        (true, None) => Import::Adopt(source.clone()),
        (false, _) => Import::Begin(source.clone()),
    }));
    let outline = field("outline", hash(&part.outline))?;
    let governance = governance_of(&part)?;
    // Before the description, whose retention may delete messages.
    let note = part.description.as_ref().and_then(|it| it.legal_hold.as_ref());
    steps.extend(note.map(|note| Import::Hold { source: source.clone(), note: note.into() }));
    let mut push_step = |at, step, mut details: Details| {
        let source = source.clone();
        details.outline = outline;
        steps.push(
            if governance != Governance::default() && !matches!(step, Step::Messages { .. }) {
                Import::ContinueGoverned {
                    source,
                    at,
                    step,
                    details,
                    governance: governance.clone(),
                }
            } else {
                Import::ContinueWith { source, at, step, details }
            },
        );
    };
    if !part.messages.is_empty() {
        let (count, hash) = (part.messages.len() as u64, field("hash", hash(&part.hash))?);
        let stopped = (1..)
            .zip(&part.messages)
            .filter(|(_, it)| it.is_final)
            .map(|(n, _)| part.after.saturating_add(n))
            .collect();
        let messages = field("messages", part.messages.into_iter().map(message).collect())?;
        push_step(at, Step::Messages { messages, hash }, Details { stopped, ..Default::default() });
        at = Position::new(part.after.saturating_add(count), hash);
    }
    let (is_last, has_members, mut details) =
        (part.last, !part.members.is_empty(), Details::default());
    for it in part.members.extract_if(.., |it| it.left) {
        details.former.push(FormerMember::new(
            field("members", user_id(&it.user))?,
            it.muted_until_ms.unwrap_or(0),
            it.cleared_to,
        ));
    }
    details.unread = field(
        "members",
        part.members.iter().filter(|it| it.marked_unread).map(|it| user_id(&it.user)).collect(),
    )?;
    let members = field("members", part.members.into_iter().map(member).collect())?;
    match part.description.map(description).transpose()? {
        Some(description) => push_step(at, Step::Open { description, members, is_last }, details),
        None if is_last || has_members => {
            push_step(at, Step::Members { members, is_last }, details);
        }
        None => {}
    }
    Ok(steps)
}

fn governance_of(part: &ImportPart) -> Result<Governance, ErrorBody> {
    let description = part.description.as_ref();
    let labels = part
        .members
        .iter()
        .filter_map(|it| Some((it.user.as_str().into(), it.label.as_ref()?.into())));
    let terms = description.map(|it| it.terms).unwrap_or_default();
    governance(terms, description.and_then(|it| it.label.as_deref()), &labels.collect())
}

fn hash(text: &str) -> Result<u128, ErrorBody> {
    let digits = if text.is_empty() { "0" } else { text };
    u128::from_str_radix(digits, 16).map_err(|_| bad_request("it has up to 32 hexadecimal digits"))
}

fn message(it: ImportMessage) -> Result<ImportedMessage, ErrorBody> {
    let (sender, body) =
        (field("sender", user_id(&it.sender))?, message_body(it.body, it.body_base64)?);
    let mut message =
        ImportedMessage::new(sender, client_id(&it.client_id)?, it.at_ms, body.into_bytes());
    let files: Vec<_> = it.files.iter().map(FileRef::uploaded).collect();
    message.content_type = it.content_type.map(Into::into);
    message.ttl_ms = it.expires_at_ms.map(|ends_ms| ends_ms.saturating_sub(it.at_ms));
    message.edited_at_ms = it.edited_at_ms;
    message.extras = Extras {
        reply_to: it.reply_to,
        mentions: users("mentions", &it.mentions)?,
        mention_all: it.mention_all,
        data: it.data,
        tone: tone(it.system, it.notify, it.silent),
        files: files::parse_refs(&files)?,
        thread: it.thread,
        progress: match (it.interrupted, it.is_final) {
            (true, _) => Progress::Interrupted { at_ms: it.at_ms },
            (_, true) => Progress::Finished { at_ms: it.at_ms },
            _ => Progress::Whole,
        },
        ..Extras::default()
    };
    for one in it.reactions {
        message.reactions.push((one.reaction.into(), users("reactions", &one.users)?));
    }
    Ok(message)
}

fn description(it: ImportDescription) -> Result<Description, ErrorBody> {
    Ok(Description {
        created_at_ms: it.created_at_ms,
        name: it.name,
        picture: it.picture.map(Into::into),
        data: it.data,
        terms: terms(it.terms),
        retention: retention::retention(it.retention)?,
        pinned: it.pins,
        banned: users("banned", &it.banned)?,
    })
}

fn member(it: ImportMember) -> Result<ImportedMember, ErrorBody> {
    let mut member = ImportedMember::new(user_id(&it.user)?, it.joined_at_ms);
    (member.role, member.muted_until_ms) = (members::role(it.role), it.muted_until_ms.unwrap_or(0));
    (member.joined_after, member.read, member.cleared_to) =
        (it.joined_after, it.read, it.cleared_to);
    (member.own, member.mentions) =
        (it.own.into_iter().collect(), it.mentions.into_iter().collect());
    (member.is_quiet, member.mentions_only) = (it.quiet, it.mentions_only);
    (member.is_pinned, member.is_hidden) = (it.pinned, it.hidden);
    Ok(member)
}
