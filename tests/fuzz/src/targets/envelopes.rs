//! Fuzzes client and server envelopes in both encodings. Decoded values must round-trip.

use bytes::BytesMut;
use roost_protocol::{Encoding, Framing, RequestKind};

use super::{golden, outcome};
use crate::Target;

pub(super) struct Envelopes;

const ENCODINGS: [Encoding; 2] = [Encoding::Json, Encoding::MessagePack];

impl Target for Envelopes {
    fn name(&self) -> &'static str {
        "envelopes"
    }

    fn corpus(&self) -> Vec<Vec<u8>> {
        golden().into_iter().flat_map(|(json, msgpack)| [json, msgpack]).collect()
    }

    fn run(&self, input: &[u8]) -> String {
        let mut text = String::new();
        for encoding in ENCODINGS {
            let request = encoding.read_request(input);
            if let Ok(request) = &request {
                text += request.1.kind().as_str();
                for again in ENCODINGS {
                    let mut bytes = BytesMut::new();
                    again.write_request(request.0, &request.1, false, &mut bytes);
                    let read = again.read_request(&bytes);
                    assert_eq!(read.as_ref(), Ok(request), "a request reads back as another");
                }
            }
            text += &outcome(request.map_err(|error| format!("{error:?}")));
            text += &server(encoding, input);
        }
        text
    }
}

/// Reads the input as a node's answer to each operation.
fn server(encoding: Encoding, input: &[u8]) -> String {
    let mut text = String::new();
    for kind in RequestKind::ALL {
        match encoding.read_frame(input, &|_| Some(*kind)) {
            Ok(Some(frame)) => {
                for again in ENCODINGS {
                    let bytes = Framing::Bare(again).write_frame(&frame);
                    let read = again.read_frame(&bytes, &|_| Some(*kind));
                    assert_eq!(read, Ok(Some(frame.clone())), "an answer reads back as another");
                }
                text += kind.as_str();
            }
            Ok(None) => text.push('-'),
            Err(_) => text.push('.'),
        }
    }
    text
}
