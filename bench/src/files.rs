//! Measures uploads to three nodes against `dd`, downloads against nginx, memory for a large file, and sends during
//! uploads.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use clap::Args;
use futures_util::stream;
use reqwest::{Body, Method, RequestBuilder};
use rustix::process::Signal;
use serde_json::Value;
use tokio::time::{interval, sleep};

use super::cluster::{Cluster, PORTS, Roost};
use super::lines::{median, number_at};
use super::process::{Processes, Server, block_on};
use super::roost_device::Backend;
use crate::lines::print_table_header;

const MIB: usize = 1 << 20;
/// The sizes of the standard test file and of a tus request, in MiB.
const SIZE: usize = 100;
const CHUNK: usize = 8;

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Files {
    #[command(flatten)]
    roost: Roost,
    /// Rounds, of which the median is shown
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// Transfers of files that repeat one MiB of random bytes.
struct Transfers {
    backend: Backend,
    block: Bytes,
}

impl Files {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let mut roost = self.roost.clone();
        roost.environment = vec![("ROOST_MAX_FILE_SIZE", "4GiB"), ("ROOST_FILE_QUOTA", "100GiB")];
        let block: Bytes = (0..MIB).map(|_| rand::random::<u8>()).collect();
        let mut figures = BTreeMap::<&str, Vec<[f64; 2]>>::new();
        for _ in 0..self.rounds {
            let (folder, cluster) = (roost.folder()?, roost.start(3)?);
            fs::write(folder.path().join("file"), block.repeat(SIZE))?;
            fs::File::open(folder.path().join("file"))?.sync_all()?;
            let transfers =
                Transfers { backend: block_on(Backend::open(&cluster))?, block: block.clone() };
            let mut round =
                block_on(transfers.speeds(&cluster, folder.path(), roost.port + PORTS - 1))?;
            let p99 = |uploads| transfers.send_p99_ms(&cluster, uploads);
            // A disk may stay slow after saturating uploads.
            let (baseline, paced, saturating) = (p99(None)?, p99(Some(1))?, p99(Some(SIZE))?);
            round.push((
                "Send p99 at 1,000/s in ms: with 10 MiB/s of uploads, and without",
                [paced, baseline],
            ));
            round.push((
                "Send p99 at 1,000/s in ms: with saturating uploads, and without",
                [saturating, baseline],
            ));
            for (name, pair) in round {
                figures.entry(name).or_default().push(pair);
            }
        }
        let peak = |size| {
            let cluster = roost.start(3)?;
            block_on(async {
                Transfers { backend: Backend::open(&cluster).await?, block: block.clone() }
                    .peak_mib(&cluster, size)
                    .await
            })
        };
        figures.insert(
            "Peak memory of all nodes in MiB: a file of 1 GiB, and one of 100 MiB",
            vec![[peak(1_024)?, peak(SIZE)?]],
        );
        print_table_header("| Measurement | First | Second | Ratio |");
        for (name, pairs) in figures {
            let [first, second] =
                [0, 1].map(|n| median(pairs.iter().map(|pair| pair[n]).collect()));
            let (first, second) = first.zip(second).context("no round was measured")?;
            println!("| {name} | {first:.1} | {second:.1} | {:.2} |", first / second);
        }
        Ok(())
    }
}

/// The throughput in MiB/s of an operation on the standard test file, once the nodes are idle.
async fn speed<T>(
    nodes: &Processes,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<(f64, T)> {
    nodes.wait_until_idle(Duration::from_secs(20)).await?;
    let started = Instant::now();
    let result = work.await?;
    Ok((SIZE as f64 / started.elapsed().as_secs_f64(), result))
}

/// Makes three synced copies of the file at once.
fn copy_with_dd(folder: &Path) -> anyhow::Result<()> {
    let copy = |n| {
        let mut dd = Command::new("dd");
        dd.args(["if=file", &format!("of=copy-{n}"), "bs=1M", "conv=fsync", "status=none"])
            .current_dir(folder)
            .spawn()
    };
    for mut dd in (0..3).map(copy).collect::<Result<Vec<_>, _>>()? {
        ensure!(dd.wait()?.success(), "dd failed");
    }
    Ok(())
}

fn start_nginx(folder: &Path, port: u16) -> anyhow::Result<Server> {
    let configuration = format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {{}}\n\
         http {{ access_log off; sendfile off; server {{ listen 127.0.0.1:{port}; root .; }} }}\n"
    );
    fs::write(folder.join("nginx.conf"), configuration)?;
    let mut nginx = Command::new("nginx");
    Server::start(
        nginx.arg("-p").arg(folder).args(["-c", "nginx.conf"]),
        &folder.join("nginx.log"),
        Signal::TERM,
    )
}

/// Reads a response of `size` MiB to its end.
async fn download(request: RequestBuilder, size: usize) -> anyhow::Result<()> {
    let (mut response, mut bytes) = (request.send().await?.error_for_status()?, 0);
    while let Some(chunk) = response.chunk().await? {
        bytes += chunk.len();
    }
    ensure!(bytes == size * MIB, "{bytes} bytes were downloaded");
    Ok(())
}

impl Transfers {
    fn with_body(&self, request: RequestBuilder, size: usize) -> RequestBuilder {
        let blocks = std::iter::repeat_n(self.block.clone(), size).map(Ok::<_, std::io::Error>);
        request.header("content-length", size * MIB).body(Body::wrap_stream(stream::iter(blocks)))
    }

    /// Uploads `size` MiB in one request; returns the file's path.
    async fn upload(&self, size: usize) -> anyhow::Result<String> {
        let request =
            self.with_body(self.backend.http(Method::POST, "/v1/files?user=uploader"), size);
        let answer: Value = request.send().await?.error_for_status()?.json().await?;
        Ok(format!("/v1/files/{}", answer["file"]["id"].as_str().context("the file has no ID")?))
    }

    async fn upload_by_tus(&self) -> anyhow::Result<()> {
        let tus =
            |method, path: &str| self.backend.http(method, path).header("tus-resumable", "1.0.0");
        let create = tus(Method::POST, "/v1/uploads").header("upload-length", SIZE * MIB);
        let created = create
            .header("upload-metadata", "user dXBsb2FkZXI=")
            .send()
            .await?
            .error_for_status()?;
        let path = created.headers().get("location").context("the upload has no URL")?.to_str()?;
        for offset in (0..SIZE).step_by(CHUNK) {
            let patch = tus(Method::PATCH, path).header("upload-offset", offset * MIB);
            let patch = patch.header("content-type", "application/offset+octet-stream");
            self.with_body(patch, CHUNK.min(SIZE - offset)).send().await?.error_for_status()?;
        }
        Ok(())
    }

    async fn speeds(
        &self,
        cluster: &Cluster,
        folder: &Path,
        port: u16,
    ) -> anyhow::Result<Vec<(&'static str, [f64; 2])>> {
        let (nodes, _nginx) = (Processes::of([cluster.pid()])?, start_nginx(folder, port)?);
        let (dd, ()) = speed(&nodes, async { copy_with_dd(folder) }).await?;
        let (plain, path) = speed(&nodes, self.upload(SIZE)).await?;
        let (tus, ()) = speed(&nodes, self.upload_by_tus()).await?;
        let (own, ()) =
            speed(&nodes, download(self.backend.http(Method::GET, &path), SIZE)).await?;
        let from_nginx = roost_outbound::builder()
            .no_proxy()
            .build()?
            .get(format!("http://127.0.0.1:{port}/file"));
        let (nginx, ()) = speed(&nodes, download(from_nginx, SIZE)).await?;
        Ok(vec![
            ("Upload in MiB/s: Roost, and three synced copies by `dd`", [plain, dd]),
            ("Upload in MiB/s: tus in chunks of 8 MiB, and plain", [tus, plain]),
            ("Cached download in MiB/s: Roost, and nginx without `sendfile`", [own, nginx]),
        ])
    }

    /// The p99 send latency during up to ten uploads per second, of `uploads` MiB each.
    fn send_p99_ms(&self, cluster: &Cluster, uploads: Option<usize>) -> anyhow::Result<f64> {
        let arguments = ["--rate", "1000", "--seconds", "5"].map(str::to_owned);
        let line = std::thread::scope(|scope| {
            let bench = scope.spawn(|| cluster.bench(&arguments));
            block_on(async {
                let (mut pace, backend) =
                    (interval(Duration::from_millis(100)), Backend::open(cluster).await?);
                let own = Self { backend, block: self.block.clone() };
                while let Some(size) = uploads
                    && !bench.is_finished()
                {
                    pace.tick().await;
                    own.upload(size).await?;
                }
                Ok(())
            })?;
            bench.join().ok().context("the benchmark panicked")?
        })?;
        Ok(number_at(&line, "/lat/p99_us").context("the benchmark has no p99")? / 1_000.0)
    }

    /// The nodes' peak memory while a file of `size` MiB is uploaded and downloaded.
    async fn peak_mib(&self, cluster: &Cluster, size: usize) -> anyhow::Result<f64> {
        let (nodes, mut peak) = (Processes::of([cluster.pid()])?, 0.0_f64);
        let transfer = async {
            download(self.backend.http(Method::GET, &self.upload(size).await?), size).await
        };
        let mut transfer = std::pin::pin!(transfer);
        loop {
            peak = peak.max(nodes.memory_mib());
            tokio::select! {
                result = &mut transfer => return result.map(|()| peak),
                () = sleep(Duration::from_millis(50)) => {}
            }
        }
    }
}
