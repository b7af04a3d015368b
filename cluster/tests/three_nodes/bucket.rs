//! Tests moving files to object storage while writes of one object fail.
//!
//! Terminology: `wanted` is a command's payload.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_cluster::{Cluster, ObjectStore};
use roost_storage::command::{Attempt, Command, Target};
use roost_storage::files::bucket::{BucketCommand, Destination, ObjectName, Stage};
use roost_storage::files::{Attachment, FileId, FileRef, Files, Upload};
use roost_storage::messages::PostRequest;
use roost_storage::model::Extras;
use roost_storage::version;

use crate::common::{NodeStorage, TestCluster, eventually, test_deadline, user};

/// Each byte is a part.
const CONTENT: &[u8] = b"abc";

#[derive(Default)]
struct MemoryBucket {
    objects: Mutex<BTreeMap<ObjectName, Bytes>>,
    /// The object that cannot be written.
    refused: Mutex<Option<ObjectName>>,
}

#[async_trait]
impl ObjectStore for MemoryBucket {
    async fn put(&self, _: &Destination, name: ObjectName, bytes: Bytes) -> Result<(), String> {
        if *self.refused.lock() == Some(name) {
            return Err("refused".to_owned());
        }
        self.objects.lock().insert(name, bytes);
        Ok(())
    }

    async fn get(&self, _: &Destination, name: ObjectName) -> Result<Option<Bytes>, String> {
        Ok(self.objects.lock().get(&name).cloned())
    }

    async fn delete(&self, _: &Destination, name: ObjectName) -> Result<(), String> {
        self.objects.lock().remove(&name);
        Ok(())
    }

    async fn list(
        &self,
        _: &Destination,
        after: Option<ObjectName>,
    ) -> Result<Vec<(ObjectName, u64)>, String> {
        let objects = self.objects.lock();
        let rest = objects.iter().filter(|(name, _)| Some(**name) > after);
        Ok(rest.map(|(name, bytes)| (*name, bytes.len() as u64)).collect())
    }

    fn report(&self, _: &str, _: Option<&str>) {}
}

/// Three nodes with a bucket.
async fn start(
    harness: &TestCluster,
    storages: &[NodeStorage; 3],
) -> ([Cluster; 3], Arc<MemoryBucket>) {
    let nodes = harness.start_three(storages).await.map(|(node, _)| node);
    eventually("the newest version is active", async || {
        nodes[0].store().active_version() == version::NEWEST
    })
    .await;
    let bucket = Arc::new(MemoryBucket::default());
    for node in &nodes {
        node.use_object_store(bucket.clone());
    }
    let to = Some(Destination::new("s3://files".to_owned(), 1, None).into());
    let set = BucketCommand::Set { version: 0, to, after_ms: 0, abandons: false };
    nodes[0].submit(Command::Bucket(set), test_deadline()).await.unwrap();
    (nodes, bucket)
}

async fn send_file(node: &Cluster, id: FileId) {
    let (name, content_type, dimensions, duration_ms, thumbnail) = Default::default();
    let size = CONTENT.len() as u64;
    let file = Attachment { id, name, content_type, size, dimensions, duration_ms, thumbnail };
    let upload = Box::new(Upload { file, part_bytes: 1, is_resumable: false, client_id: None });
    node.submit(
        Command::BeginFile { owner: user("ann"), upload, quota: u64::MAX },
        test_deadline(),
    )
    .await
    .unwrap();
    node.read_barrier(test_deadline()).await.unwrap();
    let record = node.store().view(|view| view.file(id)).unwrap().unwrap();
    let mut writer = node.write_file(&record).await.unwrap();
    writer.write(CONTENT).await.unwrap();
    writer.finish().await.unwrap();

    let extras =
        Extras { files: Files::Asked(vec![FileRef { id, from: None }]), ..Extras::default() };
    let target = Target::User(user("bob"));
    let wanted =
        PostRequest::Message { target, body: "a".into(), content_type: None, ttl_ms: None, extras };
    let client_id = id.to_string().parse().unwrap();
    let post =
        Command::Post { user: user("ann"), client_id, attempt: Attempt(0), asked: None, wanted };
    node.submit(post, test_deadline()).await.unwrap();
}

fn stage(node: &Cluster, id: FileId) -> Option<Stage> {
    node.store().view(|view| view.placement(id)).unwrap().map(|it| it.stage)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_file_holds_up_no_other_and_is_verified_again() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let (nodes, bucket) = start(&harness, &storages).await;
    let [refused, other] = [1, 2].map(|byte| FileId([byte; 16]));
    let [second, last] = [1, 2].map(|part| ObjectName::new((refused, 1), part));
    *bucket.refused.lock() = Some(last);
    send_file(&nodes[0], refused).await;
    send_file(&nodes[0], other).await;
    eventually("the other file moves", async || stage(&nodes[0], other) == Some(Stage::Moved))
        .await;
    assert_eq!(stage(&nodes[0], refused), Some(Stage::Copying));

    assert!(bucket.objects.lock().remove(&second).is_some());
    *bucket.refused.lock() = None;
    eventually("it moves", async || stage(&nodes[0], refused) == Some(Stage::Moved)).await;
    assert_eq!(nodes[0].check_bucket(None, true).await.unwrap().lost, []);
}
