//! A slow, fault-injecting proxy for an S3 server.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// Each direction of a connection carries this much, and then pauses: 3 MB/s at most.
const STEP: (usize, Duration) = (32 * 1024, Duration::from_millis(10));
/// A connection is broken after this many bytes in one direction.
const BREAK_AFTER: usize = 2_000_000;

/// A fault injected into a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The connection is closed in the middle of the transfer.
    Drop,
    /// The connection stays open in the middle of the transfer, and carries nothing more.
    Hang,
    /// The server gets the request, and the connection is closed in place of the answer.
    LoseResponse,
    /// The relay answers with this status.
    Answer(u16),
}

/// Pending faults. Each applies to the next request whose first line contains its text.
type Script = Arc<Mutex<Vec<(&'static str, Fault)>>>;

pub(crate) struct Relay {
    pub(crate) port: u16,
    script: Script,
}

impl Relay {
    /// Forwards to a port on loopback.
    pub(crate) fn start(server: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Self { port: listener.local_addr().unwrap().port(), script: Script::default() };
        let script = Arc::clone(&relay.script);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let script = Arc::clone(&script);
                thread::spawn(move || serve(&client, server, &script));
            }
        });
        relay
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
fn serve(mut client: &TcpStream, server: u16, script: &Script) -> io::Result<()> {
    let (mut head, mut byte) = (String::new(), [0]);
    while !head.ends_with("\r\n\r\n") {
        client.read_exact(&mut byte)?;
        head.push(byte[0].into());
    }
    let fault = {
        let (mut script, line) = (script.lock().unwrap(), head.lines().next().unwrap());
        script.iter().position(|(text, _)| line.contains(text)).map(|at| script.remove(at).1)
    };
    if let Some(Fault::Answer(status)) = fault {
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        io::copy(&mut client.take(length.map_or(0, |it| it.parse().unwrap())), &mut io::sink())?;
        return write!(
            client,
            "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
        );
    }
    let mut server = &TcpStream::connect(("127.0.0.1", server))?;
    server.write_all(head.replacen("\r\n", "\r\nconnection: close\r\n", 1).as_bytes())?;
    thread::scope(|scope| {
        scope.spawn(|| pump(client, server, fault));
        match fault {
            Some(Fault::LoseResponse) => {
                let _ = io::copy(&mut { server }, &mut io::sink());
                client.shutdown(Shutdown::Both)
            }
            _ => pump(server, client, fault),
        }
    })
}

fn pump(mut from: &TcpStream, mut to: &TcpStream, fault: Option<Fault>) -> io::Result<()> {
    let (mut buffer, mut forwarded) = (vec![0; STEP.0], 0);
    while let Ok(read @ 1..) = from.read(&mut buffer) {
        forwarded += read;
        match fault.filter(|_| forwarded > BREAK_AFTER) {
            Some(Fault::Drop) => break,
            Some(Fault::Hang) => return Ok(()),
            _ if to.write_all(&buffer[..read]).is_err() => break,
            _ => thread::sleep(STEP.1),
        }
    }
    let _ = from.shutdown(Shutdown::Both);
    to.shutdown(Shutdown::Both)
}
