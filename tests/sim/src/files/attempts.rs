//! A workload of uploads whose requests overlap with their retries, or are abandoned.

use std::time::Duration;

use roost_cluster::{Cluster, FileWriter};
use roost_storage::command::Command;
use roost_storage::files::{FileCommand, FileId, Upload};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{BARRIER, Uploader, content, users};

/// Begins an attempt as the service does, and gives it the file's bytes up to an offset.
async fn attempt(cluster: Cluster, upload: Box<Upload>, to: u64) -> Option<FileWriter> {
    let ([owner, _], id, attempt) = (users(), upload.file.id, Some(cluster.new_attempt()));
    let begin = FileCommand::Begin { owner, upload, quota: u64::MAX, attempt, metadata: "".into() };
    let deadline = Instant::now() + BARRIER;
    let index = cluster.submit(Command::File(begin), deadline).await.ok()?.index;
    cluster.wait_applied(index, deadline).await.ok()?;
    let record = cluster.store().view(|view| view.file(id)).ok()??;
    let mut writer = cluster.write_file_as(&record, attempt).await.ok()?;
    writer.write(&content(id, record.received..to)).await.ok()?;
    Some(writer)
}

impl Uploader {
    /// An attempt hangs, its retry completes the file, and then the first one ends. Returns the file if it was acknowledged.
    pub(super) async fn overlap(&mut self) -> Option<FileId> {
        let upload = self.new_upload(false);
        let (id, size, first) = (upload.file.id, upload.file.size, upload.clone());
        let (to, (ends, ended)) = (self.random.within(0, size), oneshot::channel::<()>());
        let tries_to_finish = self.random.percent(30) && !self.backend.stopping();
        let hung = self.backend.run_on_any_node(move |cluster| async move {
            let writer = attempt(cluster, first, to).await?;
            tokio::spawn(async move {
                if ended.await.is_ok() && tries_to_finish {
                    drop(writer.finish().await);
                }
            });
            Some(())
        });
        hung.await??;
        let retry = self.backend.run_on_any_node(move |cluster| async move {
            attempt(cluster, upload, size).await?.finish().await.ok()
        });
        retry.await??;
        self.record_complete(id);
        // Its node may be gone.
        let _ = ends.send(());
        sleep(Duration::from_millis(500)).await;
        Some(id)
    }

    /// Abandons several attempts of an upload.
    pub(super) async fn abandon(&mut self) {
        let is_resumable = self.random.percent(50);
        let upload = self.new_upload(is_resumable);
        for _ in 0..self.random.within(1, 3) {
            let (upload, to) = (upload.clone(), self.random.within(0, upload.file.size));
            self.backend
                .run_on_any_node(
                    move |cluster| async move { drop(attempt(cluster, upload, to).await) },
                )
                .await;
        }
    }
}
