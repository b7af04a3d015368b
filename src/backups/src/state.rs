//! Streams a full backup to its destination, so that no other disk needs space for it.

use std::io::{self, Read, Write};

use anyhow::Context as _;
use bytes::{Buf as _, Bytes};
use futures_util::future::{FutureExt as _, try_join};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roost_cluster::host;
use roost_storage::files::{SnapshotFile, files_of_snapshot};
use roost_storage::limits::MAX_FRAME_BYTES;
use roost_storage::store::Lineage;
use tokio::sync::mpsc;

use crate::list::Manifest;
use crate::location::{Content, move_into};
use crate::sealed::{Encryptor, create};
use crate::{Key, Location, Name, SHARD, Scratch, Source, Stop, check_backup};

/// An incoming full backup, of which enough has arrived to choose its file name.
pub struct NewBackup<'a> {
    pub lineage: Lineage,
    content: Content<'a>,
}

/// The result of saving the state.
#[derive(Debug, Default)]
pub struct SavedState {
    pub bytes: u64,
    /// Whether files have to [follow](crate::Completion).
    pub has_files: bool,
}

impl<'a> NewBackup<'a> {
    pub async fn begin(mut content: Content<'a>) -> anyhow::Result<Self> {
        let mut start = Vec::new();
        loop {
            let more = content.try_next().await?;
            start.extend_from_slice(more.as_deref().unwrap_or_default());
            match Lineage::of_snapshot_start(&start, SHARD) {
                Ok(lineage) => {
                    return Ok(Self {
                        lineage,
                        content: stream::iter([Ok(start.into())]).chain(content).boxed(),
                    });
                }
                Err(why) if more.is_none() || start.len() > 2 * MAX_FRAME_BYTES => {
                    return Err(why).context(UNUSABLE);
                }
                Err(_) => {}
            }
        }
    }

    /// The backup appears under its name once every checksum is verified, and the list of its files is there.
    pub async fn save(
        self,
        location: &Location,
        name: &Name,
        [key, files_key]: [Option<&Key>; 2],
        scratch: &Scratch,
        stop: Stop<'_>,
    ) -> anyhow::Result<SavedState> {
        let ((sealed, mut output), mut saved) = (mpsc::channel(4), SavedState::default());
        let SavedState { bytes, has_files } = &mut saved;
        let produce = async {
            let files = verify_and_encrypt(self.content, key.cloned(), sealed).await?;
            *has_files = Manifest::of_state(name, files_key, files)
                .put_pending(location, name, scratch)
                .await?;
            Ok(Bytes::new())
        };
        let output =
            stream::poll_fn(move |context| output.poll_recv(context)).map(move |chunk: Bytes| {
                *bytes += chunk.len() as u64;
                Ok(chunk)
            });
        let content = stream::select(output, produce.boxed().into_stream()).boxed();
        match location.folder() {
            None => location.upload(content, &name.text, stop).await?,
            Some(folder) => tokio::select! {
                written = write_file((location, folder), content, name, key) => written?,
                why = stop => return Err(why),
            },
        }
        Ok(saved)
    }
}

const UNUSABLE: &str = "the new file can't be restored";

async fn verify_and_encrypt(
    mut content: Content<'_>,
    key: Option<Key>,
    to: mpsc::Sender<Bytes>,
) -> anyhow::Result<Vec<SnapshotFile>> {
    let (input, from) = mpsc::channel(2);
    let feed = async move {
        // If the reader has ended, its error says why.
        while let Some(chunk) = content.try_next().await?
            && input.send(chunk).await.is_ok()
        {}
        Ok(())
    };
    let read = move || {
        let mut tee = Tee {
            from,
            chunk: Bytes::new(),
            to: Encryptor::new(ChannelWriter(to), key.as_ref(), rand::random())?,
        };
        let files = files_of_snapshot(&mut tee, SHARD).context(UNUSABLE)?;
        tee.to.finish()?;
        anyhow::Ok(files)
    };
    Ok(try_join(feed, async { host::run_blocking(read).await? }).await?.1)
}

async fn write_file(
    (location, folder): (&Location, &std::path::Path),
    mut content: Content<'_>,
    name: &Name,
    key: Option<&Key>,
) -> anyhow::Result<()> {
    let scratch = Scratch::new(folder)?;
    let (temp_path, failed) =
        (scratch.file("draft"), || format!("{} can't be written", folder.display()));
    let mut file = create(&temp_path)?;
    while let Some(chunk) = content.try_next().await? {
        location.check_space(chunk.len() as u64, false)?;
        file = host::blocking(move || file.write_all(&chunk).map(|()| file))
            .await
            .with_context(failed)?;
    }
    host::blocking(move || file.sync_all()).await.with_context(failed)?;
    let written = Source::new("the new file", &temp_path, || key.cloned().context("no key"))?;
    host::run_blocking(move || check_backup(&written)).await??;
    let (folder, name) = (folder.to_owned(), name.text.clone());
    host::run_blocking(move || move_into(&folder, &temp_path, &name)).await?
}

/// A reader that also forwards the bytes read.
struct Tee {
    from: mpsc::Receiver<Bytes>,
    chunk: Bytes,
    to: Encryptor<ChannelWriter>,
}

impl Read for Tee {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty()
            && let Some(chunk) = self.from.blocking_recv()
        {
            self.to.write_all(&chunk)?;
            self.chunk = chunk;
        }
        (&mut self.chunk).reader().read(buffer)
    }
}

/// Passes what a thread writes to an async reader.
pub struct ChannelWriter(pub mpsc::Sender<Bytes>);

impl Write for ChannelWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map(|()| bytes.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
