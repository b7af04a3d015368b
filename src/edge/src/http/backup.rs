//! Routes for downloading and scheduling backups.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use roost_api::backups::{
    BACKUP_HOLD_PATH, BACKUP_PART_PATH, BACKUP_PATH, BACKUP_TRANSFER_PATH, BACKUPS_PATH,
    BackupOffset, BackupRange,
};
use roost_api::files::PartChecksum;
use roost_service::Admin;

use super::ApiError;
use super::audit::Audit;
use super::bind::bind;
use super::input::{By, Params, Path};
use super::route::{Route, Shape, binary, delete, get, group, put};
use super::tags::WithETag;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(BACKUP_PATH, "backup", download)
            .audit(Audit::Always)
            .summary("Download everything that the cluster stores, as a file")
            .details("All that was acknowledged before, at one moment; or, with `after`, only what came since. `roost backup` \
                 writes and verifies it, and `roost restore` makes a cluster of it. It names uploaded files, but omits their bytes (`Roost-Omits: files`): \
                 `roost backup` copies those part by part.")
            .ok(200, "The file; only a complete one can be restored")
            .errors(&[404])
            .with(file),
        get(BACKUP_TRANSFER_PATH, "backupTransfer", transfer)
            .audit(Audit::Always)
            .summary("Download a full backup, or resume its download")
            .details("The ID is a random 32-bit number. An interrupted download can continue at the same node for a minute, \
                 and after that gets 404. A request at the file's end releases it at once.")
            .ok(200, "The file from that offset on")
            .errors(&[404])
            .with(file),
        get(BACKUP_PART_PATH, "backupPart", part)
            .audit(Audit::PerRoute)
            .summary("Download a part of an uploaded file that a backup names")
            .details("With `full` or `after`, the response is empty if the backup does not need this part. Without them, the \
                 cluster keeps the parts of deleted files for up to two minutes after each request.")
            .ok(200, "Its bytes")
            .errors(&[404])
            .with(file),
        put(BACKUP_HOLD_PATH, "setBackupHold", bind!(backups.set_backup_hold(&by, path, body)))
            .summary("Keep the deleted files that a running backup needs")
            .details("The ID is a random 32-bit number. Set the hold before the download, and again within two minutes.")
            .ok(200, "The hold")
            .errors(&[413]),
        delete(BACKUP_HOLD_PATH, "endBackupHold", bind!(backups.end_backup_hold(&by, path)))
            .summary("End a backup's hold")
            .ok(200, "It has ended"),
        get(BACKUPS_PATH, "showBackups", bind!(backups.backup_schedule(&by), WithETag))
            .summary("Read the schedule of automatic backups, and the last results")
            .ok(200, "The schedule"),
        put(BACKUPS_PATH, "setBackups", bind!(backups.set_backup_schedule(&by, &if_match, body), WithETag))
            .summary("Set the schedule of automatic backups")
            .details("What is not named returns to its default. The leader makes the backups. A new or resumed destination that \
                 this node cannot write to is refused with 400. Turning `encrypt` on creates `backup.key` on this node if it \
                 has none.")
            .ok(200, "The new schedule"),
    ];
    group("cluster", routes)
}

const FILE: &str = "application/octet-stream";

fn file(shape: &mut Shape) {
    shape.content.push((FILE, binary()));
}

async fn download(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Params(range): Params<BackupRange>,
) -> Result<Response, ApiError> {
    let file = context.features.backups.backup(&by, range).await?;
    Ok(([(CONTENT_TYPE.as_str(), FILE), ("roost-omits", "files")], Body::from_stream(file))
        .into_response())
}

async fn transfer(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<u32>,
    Params(from): Params<BackupOffset>,
) -> Result<Response, ApiError> {
    let file = context.features.backups.backup_transfer(&by, id, from.offset).await?;
    Ok(([(CONTENT_TYPE, FILE)], Body::from_stream(file)).into_response())
}

async fn part(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(name): Path<String>,
    Params(request): Params<PartChecksum>,
) -> Result<Response, ApiError> {
    Ok(([(CONTENT_TYPE, FILE)], context.features.backups.backup_part(&by, &name, &request).await?)
        .into_response())
}
