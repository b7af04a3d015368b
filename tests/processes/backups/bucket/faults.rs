//! Injects faults into chosen requests to an S3 server. Each transfer crosses a slow [`Relay`] of its own.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use roost_launcher::{Link, Relay};

const BYTES_PER_S: u32 = 3_000_000;
/// A connection is broken after this many bytes.
const BREAK_AFTER: u64 = 2_000_000;

/// A fault injected into a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The connection is closed in the middle of the transfer.
    Drop,
    /// The connection stays open in the middle of the transfer, and carries nothing more.
    Hang,
    /// The server gets the request, and the connection is closed in place of the answer.
    LoseResponse,
    /// The proxy answers with this status.
    Answer(u16),
}

/// Pending faults. Each applies to the next request whose first line contains its text.
type Script = Arc<Mutex<Vec<(&'static str, Fault)>>>;

pub(crate) struct Proxy {
    pub(crate) port: u16,
    script: Script,
}

impl Proxy {
    /// Forwards to a port on loopback.
    pub(crate) fn start(server: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = Self { port: listener.local_addr().unwrap().port(), script: Script::default() };
        let script = Arc::clone(&proxy.script);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let script = Arc::clone(&script);
                thread::spawn(move || serve(client, server, &script));
            }
        });
        proxy
    }

    /// Sets the next faults; the earlier ones must all have happened.
    pub(crate) fn inject(&self, faults: &[(&'static str, Fault)]) {
        let left = std::mem::replace(&mut *self.script.lock().unwrap(), faults.to_vec());
        assert_eq!(left, []);
    }

    /// Whether all faults have happened.
    pub(crate) fn is_done(&self) -> bool {
        self.script.lock().unwrap().is_empty()
    }
}

/// Relays one request, and has the server close the connection after it.
fn serve(mut client: TcpStream, server: u16, script: &Script) -> io::Result<()> {
    let (mut head, mut byte) = (String::new(), [0]);
    while !head.ends_with("\r\n\r\n") {
        client.read_exact(&mut byte)?;
        head.push(byte[0].into());
    }
    let fault = {
        let (mut script, line) = (script.lock().unwrap(), head.lines().next().unwrap());
        script.iter().position(|(text, _)| line.contains(text)).map(|at| script.remove(at).1)
    };
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = (&client).take(length.map_or(0, |it| it.parse().unwrap()));
    if let Some(Fault::Answer(status)) = fault {
        io::copy(&mut body, &mut io::sink())?;
        return write!(
            client,
            "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
        );
    }
    let mut server = TcpStream::connect(("127.0.0.1", server))?;
    server.write_all(head.replacen("\r\n", "\r\nconnection: close\r\n", 1).as_bytes())?;
    let mut link = Link { bytes_per_s: Some(BYTES_PER_S), ..Link::default() };
    match fault {
        Some(Fault::Drop) => link.disconnect_at.push(BREAK_AFTER),
        Some(Fault::Hang) => link.byte_limit = Some(BREAK_AFTER),
        Some(Fault::LoseResponse) => {
            io::copy(&mut body, &mut server)?;
            return io::copy(&mut server, &mut io::sink()).map(drop);
        }
        Some(Fault::Answer(_)) | None => {}
    }
    Relay::new(link).splice(client, server)
}
