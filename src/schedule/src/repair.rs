//! Puts lost files back from backups.

use roost_api::file_store::{FileStoreRepair, FileStoreRepaired};
use roost_protocol::{ErrorBody, ErrorCode};

use super::recovery;
use crate::ScheduledBackups;
use crate::needs::Admin;
use crate::needs::errors::{bad_request, error};
use crate::needs::files::store::cursor;

impl ScheduledBackups {
    /// Puts a page of lost objects back from backups.
    pub async fn repair_file_store(
        &self,
        _: &Admin,
        request: FileStoreRepair,
    ) -> Result<FileStoreRepaired, ErrorBody> {
        let after = cursor(request.after.as_deref())?;
        self.read_barrier().await?;
        let from = Box::pin(recovery::open(self, request.backups, after.is_none())).await;
        let from = from.map_err(|why| bad_request(format!("node {}: {why:#}", self.node_id())))?;
        let page = self.cluster().restore_objects(&from, after, request.read).await;
        let page = page.map_err(|why| error(ErrorCode::NotAvailable, why.to_string()))?;
        let mut out = FileStoreRepaired::default();
        [out.repaired, out.lost] = [page.copied, page.missing]
            .map(|names| names.iter().map(ToString::to_string).collect());
        out.next = page.next.map(|name| name.to_string());
        if out.next.is_none() {
            let parts = self.cluster().restore_parts(&from).await;
            for (name, exists) in parts.map_err(|why| error(ErrorCode::NotAvailable, why))? {
                (if exists { &mut out.repaired } else { &mut out.lost }).push(name.to_string());
            }
            recovery::forget_removed_node(self).await?;
        }
        Ok(out)
    }
}
