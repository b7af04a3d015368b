//! The released public paths of `roost` and `roost_storage` still compile, wherever their items are defined.

#[expect(unused_imports, reason = "the imports are the check")]
mod released {
    use roost::auth::{
        Auth, AuthError, Grant, Identity, KeyError as TokenKeyError, LEEWAY_MS, MAX_KEYS,
        MIN_SECRET_BYTES, Rights, SigningKey, Verifier,
    };
    use roost::cli::main;
    use roost::config::variables::{unknown, without_empty};
    use roost::config::{
        ByteSize, ConfigError, DEFAULT_DATA, DEFAULT_LISTEN, DEFAULT_LOG, DEFAULT_PEER_LISTEN,
        Engine, FILE_NAME, LogFormat, NodeConfig, Otlp, Peers, PlainHttp, Settings, TlsFiles,
        host_of, path, path_parser, read_text, unknown_parts,
    };
    use roost::edge::{Certificate, Edge, EdgeError, EdgeOptions, Hub, LocalEdge, Supervisor};
    use roost::joined::{FILE_NAME as JOINED_FILE, Joined, Pending};
    use roost::keys::{
        Admission, CLUSTER_NAME, Claimed, ClusterKeys, InvitationError, KeyError, Newcomer,
        NodeKeys, TokenKeys, is_retired, key_id, node_name, note_retired,
    };
    use roost::node::{GRACE, Node};
    use roost::open_files::{for_clients, limit, raise_limit};
}

#[expect(unused_imports, reason = "the imports are the check")]
mod storage {
    use roost_storage::engine::fjall::FjallEngine;
    use roost_storage::engine::memory::MemoryEngine;
    use roost_storage::engine::sled::SledEngine;
    use roost_storage::limits::{
        ENGINE_CACHE_BYTES, MAX_DECODE_BYTES, MAX_ENGINE_BATCH_KEYS, MAX_ENTRY_BYTES,
        MAX_PART_BYTES, TARGET_ENGINE_BATCH_BYTES,
    };
    use roost_storage::model::{FileId, InvalidFileId, LogPosition, PICTURE_PREFIX, Part};
    use roost_storage::{Fault, Gather, activity, background, fs, log, parts, planted, timings};
}
