//! `roost export`: writes history as JSON Lines. The output omits cluster-specific values, so
//! importing it into another cluster and exporting again gives the same lines.

mod choice;
mod numbers;

use std::collections::{BTreeSet, HashSet};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::stream::{self, StreamExt as _};
use roost_api::imports::{
    ExportPage, ExportedFile, ExportedMessage, ImportMember, ImportRelation, ImportRestrictions,
    MAX_IMPORT_ENTRIES, PRESERVED_PATH, PreservedMessage, PreservedPage,
};
use roost_config::path_parser;
use roost_protocol::{Contact, ConversationKind, Retention};
use roost_storage::files::FileId;
use roost_storage::imports::never_exported;
use serde_json::{Value, json};

use self::choice::Choice;
use self::numbers::Numbers;
use super::files::LocalFile;
use super::findings::Findings;
use super::folder_of;
use super::nodes::Nodes;
use super::permissions::read_only;
use super::plan::Counts;
use super::reactions::limit_reactions;
use crate::output::{self, note};
use crate::progress::Progress;
use crate::target::Target;

/// Maximum concurrent small requests.
const CONCURRENCY: usize = 8;
/// Replaces `until_delivered` retention, which cannot be imported, with its 30-day upper bound.
const UNDELIVERED: Retention = Retention::Ttl { ttl_ms: 30 * 24 * 60 * 60 * 1_000 };
const UNWRITABLE: &str = "cannot write the output";

/// Export conversations in the format of `roost import`
///
/// Writes JSON Lines with their members, messages and users, and for all conversations also relations. Attachments are saved in a
/// directory `roost-files`. What a legal hold has kept is included. It is no snapshot: for that, stop the writers or take a backup.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost export --out history.jsonl.gz
  roost export g-0-1 order-17 --no-files > two.jsonl
  roost export --user ann --since 2026-01-01 --until 2026-06-30 --out ann.jsonl")]
pub struct Export {
    #[command(flatten)]
    choice: Choice,
    /// Write to this file once all is read, gzipped if it ends with .gz [default: standard output]
    #[arg(long, short, value_name = "FILE", value_parser = path_parser())]
    out: Option<PathBuf>,
    /// Where to create `roost-files` [default: beside --out, else in the current directory]
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    files: Option<PathBuf>,
    /// Leave out attachments and uploaded pictures
    #[arg(long, conflicts_with = "files")]
    no_files: bool,
    #[command(flatten)]
    target: Target,
}

impl Export {
    pub async fn run(self) -> anyhow::Result<()> {
        let Some(path) = self.out.as_deref().filter(|path| *path != Path::new("-")) else {
            let written = self.write(&mut io::stdout().lock(), Path::new(".")).await;
            let is_broken_pipe = |why: &io::Error| why.kind() == io::ErrorKind::BrokenPipe;
            return written.or_else(|why| {
                if why.downcast_ref().is_some_and(is_broken_pipe) { Ok(()) } else { Err(why) }
            });
        };
        let (folder, unwritable) = (folder_of(path), || format!("cannot write {}", path.display()));
        let is_replaceable = path.symlink_metadata().ok().is_none_or(|it| it.is_file());
        anyhow::ensure!(is_replaceable, "{} is not a regular file", path.display());
        let mut file = tempfile::NamedTempFile::new_in(folder).with_context(unwritable)?;
        if path.extension().is_some_and(|it| it == "gz") {
            let mut gzip = GzEncoder::new(&mut file, Compression::fast());
            self.write(&mut gzip, folder).await?;
            gzip.finish().with_context(unwritable)?;
        } else {
            self.write(&mut file, folder).await?;
        }
        file.as_file().sync_all().with_context(unwritable)?;
        file.persist(path).map(drop).with_context(unwritable)
    }

    async fn write(&self, out: &mut dyn Write, folder: &Path) -> anyhow::Result<()> {
        let nodes = &Nodes::connect(&self.target).await?;
        let restricted = nodes.restricted_users().await?;
        let (mut sorter, messages) = self.choice.list(nodes).await?;
        let mut exporter = Exporter {
            nodes,
            out: BufWriter::new(out),
            folder: (!self.no_files).then(|| self.files.as_deref().unwrap_or(folder)),
            choice: &self.choice,
            named: (!self.choice.has_all_conversations()).then(BTreeSet::new),
            counts: Counts::default(),
            findings: Findings::default(),
            progress: Progress::new("exporting", messages),
        };
        let (mut sorted, mut previous) = (sorter.sorted()?, String::new());
        while let Some((id, key)) = sorted.next::<(String, String)>(&[])? {
            let is_second = std::mem::replace(&mut previous, key.clone()) == key;
            let key = if is_second { format!("second-{id}") } else { key };
            exporter
                .conversation(&id, &key, is_second)
                .await
                .with_context(|| format!("conversation {id}"))?;
        }
        match exporter.named.take() {
            Some(users) => exporter.profiles(&Vec::from_iter(users)).await?,
            None => exporter.all_users(&restricted).await?,
        }
        exporter.out.flush().context(UNWRITABLE)?;
        exporter.progress.finish();
        note!("exported {}", exporter.counts);
        exporter.findings.remarks().for_each(|line| note!("{line}"));
        note!("no export has: {}", Vec::from_iter(never_exported()).join("; "));
        Ok(())
    }
}

struct Exporter<'a> {
    nodes: &'a Nodes,
    choice: &'a Choice,
    out: BufWriter<&'a mut dyn Write>,
    folder: Option<&'a Path>,
    /// The users of chosen conversations; `None` if everything is exported.
    named: Option<BTreeSet<String>>,
    counts: Counts,
    findings: Findings,
    progress: Progress,
}

impl Exporter<'_> {
    /// Writes the fields of these objects as one line. Later ones win, and `null` removes a field.
    fn line<const N: usize>(&mut self, kind: &str, objects: [Value; N]) -> anyhow::Result<()> {
        let mut fields = serde_json::Map::new();
        for object in objects {
            if let Value::Object(object) = object {
                fields.extend(object);
            }
        }
        fields.retain(|_, value| !value.is_null());
        writeln!(self.out, "{{\"{kind}\":{}}}", output::json(&fields)?).context(UNWRITABLE)
    }

    /// Downloads `files`. A file's owner is recorded only if it differs from `default_owner`.
    async fn save(
        &mut self,
        files: &[ExportedFile],
        default_owner: &str,
    ) -> anyhow::Result<Vec<LocalFile>> {
        let mut saved = Vec::new();
        for file in files {
            match self.folder {
                Some(_) if file.lacks_bytes => self.findings.count_and_print(
                    "files left out, since they have not crossed a site's link",
                    format_args!("left out: file {}", file.file.id),
                ),
                Some(folder) => {
                    if let Some(mut local) = LocalFile::save(&self.nodes.api, folder, file).await? {
                        local.owner = file.owner.clone().filter(|owner| owner != default_owner);
                        saved.push(local);
                    }
                }
                None => self.findings.count("files left out"),
            }
        }
        Ok(saved)
    }

    async fn picture(
        &mut self,
        address: Option<&str>,
        file: &[ExportedFile],
        default_owner: &str,
    ) -> anyhow::Result<Value> {
        let address = address.filter(|it| !it.is_empty() && FileId::of_picture(it).is_none());
        Ok(self
            .save(file, default_owner)
            .await?
            .pop()
            .map_or_else(|| json!(address), |file| json!(file)))
    }

    /// Exports one conversation. `is_second` marks a second direct conversation of the same pair,
    /// which exists where an older version merged two deleted users.
    async fn conversation(&mut self, id: &str, key: &str, is_second: bool) -> anyhow::Result<()> {
        let mut page = match self.nodes.export(id, None).await {
            Err(why) if why.is_not_found() => return Ok(()),
            page => page?,
        };
        if page.held || page.source.kind == ConversationKind::Direct && page.source.users.is_empty()
        {
            self.findings.count_and_print(
                "conversations left out, since an import holds them or their only user was deleted",
                format_args!("left out: {key}"),
            );
            return Ok(());
        }
        if is_second && page.source.kind == ConversationKind::Direct {
            self.findings.count_and_print(
                "direct conversations exported as read-only groups",
                format_args!("{id} has the same users as another"),
            );
            (page.source.kind, page.source.users, page.description.terms) =
                (ConversationKind::Group, Vec::new(), read_only());
        }
        self.head(key, &page).await?;
        let (mut numbers, mut newest_ms) = (Numbers::default(), 0);
        loop {
            let count = page.messages.len();
            for message in page.messages.iter_mut().filter(|it| self.choice.has_time(it)) {
                let it = &mut message.message;
                // Keep times monotonic: imports sort by time, and the cluster's clock may have gone
                // back.
                newest_ms = newest_ms.max(it.at_ms);
                (it.at_ms, it.expires_at_ms) =
                    (newest_ms, it.expires_at_ms.map(|ms| ms.max(newest_ms + 1)));
                self.findings.add(
                    "reactions past the limit of an import, left out",
                    limit_reactions(&mut it.reactions) as u64,
                );
                self.message(key, message, &mut numbers, &page.description.pins).await?;
            }
            self.progress.add(count as u64);
            for member in &page.members {
                self.member(key, member, &numbers)?;
            }
            if !page.more {
                return if page.under_hold {
                    self.preserved(id, key, &numbers).await
                } else {
                    Ok(())
                };
            }
            page = self.nodes.export(id, Some(&page)).await?;
        }
    }

    /// Writes what a conversation has lost under a legal hold.
    async fn preserved(&mut self, id: &str, key: &str, numbers: &Numbers) -> anyhow::Result<()> {
        let (path, mut after, mut seen) = (PRESERVED_PATH.fill([&id]), None, HashSet::new());
        loop {
            let page: PreservedPage =
                self.nodes.page(&path, &[("after", after.as_deref())]).await?;
            for PreservedMessage { message: it, version, loss, lost_at_ms } in page.messages {
                if !self.choice.has_time(&it) || !seen.insert((it.seq, version)) {
                    continue;
                }
                let files = self.save(&it.files, &it.message.sender).await?;
                self.named.iter_mut().for_each(|named| named.extend([it.message.sender.clone()]));
                self.counts.files += files.len() as u64;
                self.findings.count("messages and earlier versions that a legal hold has kept");
                let own = json!({
                    "conversation": key,
                    "seq": it.seq,
                    "message": numbers.of(it.seq),
                    "version": version,
                    "loss": loss,
                    "lost_at_ms": lost_at_ms,
                    "written_at_ms": it.written_at_ms,
                    "files": (!files.is_empty()).then_some(files),
                });
                self.line("preserved", [json!(it.message), own])?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn head(&mut self, key: &str, page: &ExportPage) -> anyhow::Result<()> {
        let mut description = page.description.clone();
        if description.retention == Retention::UntilDelivered {
            description.retention = UNDELIVERED;
            self.findings
                .count("conversations whose `until_delivered` became a retention of 30 days");
        }
        let picture =
            self.picture(description.picture.as_deref(), page.picture.as_slice(), "").await?;
        self.counts.conversations += 1;
        let own = json!({ "id": key, "key": null, "pins": null, "picture": picture });
        self.line("conversation", [json!(page.source), json!(description), own])
    }

    async fn message(
        &mut self,
        key: &str,
        it: &ExportedMessage,
        numbers: &mut Numbers,
        pins: &[u64],
    ) -> anyhow::Result<()> {
        let (message, files) = (&it.message, self.save(&it.files, &it.message.sender).await?);
        if let Some(named) = &mut self.named {
            named.extend(
                message.reactions.iter().flat_map(|it| &it.users).chain([&message.sender]).cloned(),
            );
        }
        self.counts.messages += 1;
        self.counts.files += files.len() as u64;
        let own = json!({
            "conversation": key,
            "id": numbers.add(it.seq),
            "written_at_ms": it.written_at_ms,
            "reply_to": message.reply_to.and_then(|seq| numbers.of(seq)),
            "thread": message.thread.and_then(|seq| numbers.of(seq)),
            "files": (!files.is_empty()).then_some(files),
            "pinned": pins.contains(&it.seq).then_some(true),
            "pin_order": pins.iter().position(|seq| *seq == it.seq).filter(|_| !pins.is_sorted()),
        });
        self.line("message", [json!(message), own])
    }

    fn member(
        &mut self,
        key: &str,
        member: &ImportMember,
        numbers: &Numbers,
    ) -> anyhow::Result<()> {
        if let Some(named) = &mut self.named {
            named.insert(member.user.clone());
        }
        let cleared_to = Some(numbers.up_to(member.cleared_to)).filter(|number| *number > 0);
        self.counts.members += 1;
        let [read, joined_after] = [member.read, member.joined_after]
            .map(|seq| (!member.left).then(|| numbers.up_to(seq)));
        let own = json!({ "conversation": key, "read": read, "cleared_to": cleared_to, "joined_after": joined_after });
        self.line("member", [json!(member), own])
    }

    /// Writes `user` lines. Users without a profile or restriction need none, because an import
    /// creates every user that it references.
    async fn profiles(&mut self, users: &[String]) -> anyhow::Result<()> {
        for users in users.chunks(MAX_IMPORT_ENTRIES) {
            for (id, mut it) in users.iter().zip(self.nodes.users(users).await?) {
                let picture =
                    self.picture(it.profile.picture.as_deref(), it.picture.as_slice(), id).await?;
                it.profile.name.take_if(|name| name.is_empty());
                if it.restrictions != ImportRestrictions::default()
                    || !it.deleted
                        && (it.profile.name.is_some()
                            || !it.profile.data.is_empty()
                            || !picture.is_null())
                {
                    self.counts.users += 1;
                    self.line(
                        "user",
                        [
                            json!(it.profile),
                            json!(it.restrictions),
                            json!({ "id": id, "picture": picture }),
                        ],
                    )?;
                }
            }
        }
        Ok(())
    }

    /// All profiles and then all relations, so that the order does not depend on where pages end.
    async fn all_users(&mut self, restricted: &BTreeSet<String>) -> anyhow::Result<()> {
        self.profiles(&Vec::from_iter(restricted.iter().cloned())).await?;
        let nodes = self.nodes;
        let profiles = async |mut users: Vec<String>| {
            users.retain(|user| !restricted.contains(user));
            self.profiles(&users).await
        };
        nodes.each_user_page(profiles).await?;
        nodes.each_user_page(async |users| self.relations(&users).await).await?;
        Ok(())
    }

    async fn relations(&mut self, users: &[String]) -> anyhow::Result<()> {
        let (nodes, mut related) = (self.nodes, Vec::new());
        for users in users.chunks(MAX_IMPORT_ENTRIES) {
            let facts = users.iter().zip(nodes.users(users).await?);
            related.extend(facts.filter_map(|(user, it)| it.has_relations.then_some(user)));
        }
        let mut all = stream::iter(related)
            .map(async |user| (user, nodes.relations(user).await))
            .buffered(CONCURRENCY);
        while let Some((user, relations)) = all.next().await {
            for it in relations? {
                let asked = it.contact == Some(Contact::Asked);
                let it = ImportRelation {
                    user: user.clone(),
                    other: it.user.into(),
                    contact: it.contact == Some(Contact::Yes),
                    asked,
                    text: it.text.filter(|_| asked).map(Into::into),
                    remark: it.remark.map(Into::into),
                    blocked: it.blocked,
                };
                if it.contact || asked || it.blocked || it.remark.is_some() {
                    self.counts.relations += 1;
                    self.line("relation", [json!(it)])?;
                }
            }
        }
        Ok(())
    }
}
