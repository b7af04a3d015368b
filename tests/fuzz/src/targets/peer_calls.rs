//! The peer protocol: the requests and responses of `cluster`, and the Raft messages in them.

use bytes::Bytes;
use roost_cluster::fuzzing;
use roost_raft::wire::{self, MAX_MESSAGE_BYTES};
use roost_storage::codec;

use super::outcome;
use crate::Target;

/// An append of one batch, as `raft/tests/it/golden.rs` pins it.
const APPEND: [u8; 28] =
    *b"\x01\x00\x03\x01\x02\x01\x01\x02\xfb\x2b\x01\x01\x03\xfb\x2c\x01\x01\x05batch\x01\x02\xfb\x2b\x01";

/// The tag of a pipelined append, which is no variant of [`wire::Request`].
const PIPELINED_APPEND: u32 = 16;

fn is_pipelined(input: &[u8]) -> bool {
    let bytes = Bytes::copy_from_slice(input);
    let tag = codec::Reader::new("request", &bytes, MAX_MESSAGE_BYTES).and_then(|mut it| it.take());
    matches!(tag, Ok(PIPELINED_APPEND))
}

pub(super) struct PeerCalls;

impl Target for PeerCalls {
    fn name(&self) -> &'static str {
        "peer-calls"
    }

    fn corpus(&self) -> Vec<Vec<u8>> {
        let mut corpus = fuzzing::samples();
        corpus.extend(super::disk::batches());
        corpus.push(APPEND.to_vec());
        corpus
    }

    fn run(&self, input: &[u8]) -> String {
        let call = fuzzing::call(input);
        let answer = fuzzing::answer(input);
        let mut text = format!("{} | {}", outcome(call.as_ref()), outcome(answer.as_ref()));
        // The input may use a non-minimal integer encoding of the same value.
        if let Ok(encoded) = call {
            assert_eq!(
                fuzzing::call(&encoded).ok(),
                Some(encoded),
                "a call reads back differently"
            );
        }
        if let Ok(encoded) = answer {
            let again = fuzzing::answer(&encoded).ok();
            assert_eq!(again, Some(encoded), "an answer reads back differently");
        }
        let request = wire::decode_request(&Bytes::copy_from_slice(input));
        if let Ok(request) = &request {
            let encoded = codec::encode(request);
            let plain = if is_pipelined(input) { &encoded } else { input };
            let via_serde: wire::Request =
                codec::decode("request", plain, MAX_MESSAGE_BYTES).expect("a request by its type");
            assert_eq!(codec::encode(&via_serde), encoded, "a request of two readings");
            assert_eq!(wire::encode_request(request).concat(), encoded);
        }
        let reply: Result<wire::Reply, _> = codec::decode("reply", input, MAX_MESSAGE_BYTES);
        text += &format!("{} | {}", outcome(request), outcome(reply));
        text += &outcome(codec::decode_batch(input));
        text
    }
}
