//! `roost file`: uploaded files and quotas.

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::escape;
use roost_api::files::{
    FILE_PATH, FILE_QUOTA_PATH, FILE_USAGE_PATH, FILES_PATH, FileQuota, FileState, FileUsage,
    StoredFile,
};
use roost_config::ByteSize;
use roost_storage::files::FileId;

use super::directory::{Listing, cell};
use super::file_store;
use super::names::Named;
use super::output::{number, pretty_json, say};
use super::target::Target;

/// List and remove uploaded files, set users' quotas, and move files to a bucket
#[derive(Debug, Args)]
#[command(
    visible_alias = "files",
    after_help = "\
Examples:
  roost file list --user alice
  roost file usage alice
  roost file quota alice 5GiB
  roost file remove 3f9c5d1e8a7b4c2d9e0f1a2b3c4d5e6f
  roost files store to=s3://my-bucket/files after=7d
  roost files status"
)]
pub struct File {
    #[command(subcommand)]
    command: FileCommand,
}

#[derive(Debug, Subcommand)]
enum FileCommand {
    /// List all files, a user's or a conversation's
    ///
    /// Prints each file's ID, uploader, length, state, message and name.
    List {
        /// Only the files that this user uploaded
        #[arg(long, value_name = "USER")]
        user: Option<String>,
        /// Only the files in this conversation
        #[arg(long, value_name = "ID", conflicts_with = "user")]
        conversation: Option<String>,
        #[command(flatten)]
        listing: Listing,
    },
    /// Show what a user's files take, or those of all
    Usage {
        /// The user's ID
        user: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Set one user's quota
    ///
    /// A quota below the usage refuses new uploads, and deletes nothing.
    Quota {
        /// The user's ID
        user: String,
        /// A size such as 5GiB, or `default` for the setting file_quota
        #[arg(value_parser = quota)]
        size: FileQuota,
        #[command(flatten)]
        target: Target,
    },
    /// Remove a file, including forwarded copies. At a site, the hub's copy stays
    ///
    /// Messages keep its name. Backups that have the file keep it.
    Remove {
        /// The file's ID
        id: FileId,
        #[command(flatten)]
        target: Target,
    },
    Store(file_store::Store),
    Status(file_store::Status),
    Check(file_store::Check),
    Repair(file_store::Repair),
}

fn quota(text: &str) -> Result<FileQuota, String> {
    let size = (text != "default").then(|| text.parse::<ByteSize>()).transpose()?;
    let quota = FileQuota { quota_bytes: size.map(|size| size.0 as u64) };
    Ok(quota)
}

impl File {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            FileCommand::Store(store) => store.run().await?,
            FileCommand::Status(status) => status.run().await?,
            FileCommand::Repair(repair) => repair.run().await?,
            FileCommand::Check(check) => check.run().await?,
            FileCommand::List { user, conversation, listing } => {
                if let Some(user) = &user {
                    Named::checked(&listing.target.api()?, user).await?;
                }
                let filters = [("user", &user), ("conversation", &conversation)];
                let columns = ["id", "user", "bytes", "state", "seq", "name"];
                listing.print((FILES_PATH, "files"), &filters, columns, row).await?;
            }
            FileCommand::Usage { user, json, target } => {
                if let Some(user) = &user {
                    Named::checked(&target.api()?, user).await?;
                }
                let query = user.map(|user| format!("?user={}", escape(&user))).unwrap_or_default();
                let usage =
                    target.api()?.fetch(Method::GET, &format!("{FILE_USAGE_PATH}{query}")).await?;
                if json { pretty_json(&usage)? } else { print(usage) }
            }
            FileCommand::Quota { user, size, target } => {
                Named::checked(&target.api()?, &user).await?;
                let path = FILE_QUOTA_PATH.fill([&user]);
                print(target.api()?.submit(Method::PUT, &path, &size).await?);
            }
            FileCommand::Remove { id, target } => {
                target.api()?.execute(Method::DELETE, &FILE_PATH.fill([&id])).await?;
                say!("file {id} is removed");
            }
        }
        Ok(())
    }
}

fn print(usage: FileUsage) {
    let [files, used, quota] = [usage.files, usage.used_bytes, usage.quota_bytes].map(number);
    let whose = if usage.custom_quota { "this user's" } else { "the default" };
    say!("files: {files}, taking {used} bytes; {whose} quota is {quota} bytes");
}

fn row(StoredFile { file, user, state, seq, .. }: StoredFile) -> [String; 6] {
    let state = match state {
        FileState::Uploading => "uploading",
        FileState::Unsent => "unsent",
        _ => "in use",
    };
    let seq = seq.map(|seq| seq.to_string());
    [
        Some(&*file.id),
        user.as_deref(),
        Some(&number(file.size)),
        Some(state),
        seq.as_deref(),
        Some(&file.name),
    ]
    .map(cell)
}
