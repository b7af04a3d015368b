//! The program and its relay, as a driver sees them.

#![cfg(test)]

use std::io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::process::Stdio;
use std::time::{Duration, Instant};

use roost_launcher::{DEADLINE, Process, Signal, command, eventually, free_address, free_ports};
use serde_json::{Value, json};

struct Driver(Process);

impl Driver {
    fn start() -> Self {
        let mut program = command(env!("CARGO_BIN_EXE_roost-launcher"));
        Self(Process::start(program.stdin(Stdio::piped()).stdout(Stdio::piped())).unwrap())
    }

    /// The result or the error.
    fn call(&mut self, op: &str, mut fields: Value) -> Value {
        fields["op"] = op.into();
        writeln!(self.0.stdin.as_mut().unwrap(), "{fields}").unwrap();
        let line = BufReader::new(self.0.stdout.as_mut().unwrap()).lines().next().unwrap();
        let response: Value = serde_json::from_str(&line.unwrap()).unwrap();
        response.get("ok").unwrap_or(&response["error"]).clone()
    }

    fn set(&mut self, fields: &Value) -> Value {
        self.call("link", json!({ "relay": 0, "set": fields }))
    }

    /// Starts a relay. Returns a function that makes both ends of a connection through it.
    fn relay(&mut self, link: &Value) -> impl Fn() -> [TcpStream; 2] + use<> {
        let target = free_address();
        let server = TcpListener::bind(target).unwrap();
        let relay = self.call("relay", json!({ "targets": [target], "link": link }));
        move || {
            let near = TcpStream::connect(relay["addresses"][0].as_str().unwrap()).unwrap();
            [near, server.accept().unwrap().0]
        }
    }
}

fn read(mut stream: &TcpStream, bytes: usize, timeout: Duration) -> Result<(), ErrorKind> {
    stream.set_read_timeout(Some(timeout)).unwrap();
    stream.read_exact(&mut vec![0; bytes]).map_err(|error| error.kind())
}

fn is_silent(stream: &TcpStream) -> bool {
    read(stream, 1, Duration::from_millis(100)) == Err(ErrorKind::WouldBlock)
}

#[test]
fn ports_are_exclusive_and_processes_end_with_the_input() {
    let mut driver = Driver::start();
    let theirs = driver.call("ports", json!({ "count": 100 })).as_u64().unwrap();
    assert!(theirs.abs_diff(free_ports(100).into()) >= 100);

    let start = json!({
        "command": ["/bin/sleep", "600"], "folder": "/", "env": {}, "log": "/dev/null", "long_timeouts": true,
    });
    let [killed, frozen] = [(); 2].map(|()| driver.call("start", start.clone()));
    driver.call("signal", json!({ "pid": killed, "signal": Signal::KILL.as_raw() }));
    eventually("it has exited", || driver.call("poll", json!({ "pid": killed })) == -9);
    let ready = json!({ "pid": killed, "addresses": [free_address()] });
    assert!(driver.call("ready", ready).as_str().unwrap().contains("it exited"));

    driver.call("signal", json!({ "pid": frozen, "signal": Signal::STOP.as_raw() }));
    let stat = || std::fs::read_to_string(format!("/proc/{frozen}/stat"));
    assert!(stat().unwrap().contains(") T "));
    driver.0.stdin = None;
    assert!(driver.0.await_exit().success());
    assert!(stat().is_err());
}

#[test]
fn a_link_delays_and_throttles_tcp_and_udp() {
    let mut driver = Driver::start();
    let link = json!({ "delay_s": [0.1, 0], "bytes_per_s": 100_000 });
    let [mut near, far] = driver.relay(&link)();
    let began = Instant::now();
    near.write_all(&[0; 10_000]).unwrap();
    drop(near);
    assert_eq!(read(&far, 10_000, DEADLINE), Ok(()));
    assert!(began.elapsed() >= Duration::from_millis(200));
    assert_eq!(read(&far, 1, DEADLINE), Err(ErrorKind::UnexpectedEof));

    let [client, server] = [(); 2].map(|()| UdpSocket::bind(free_address()).unwrap());
    let relay =
        driver.call("relay", json!({ "targets": [server.local_addr().unwrap()], "link": link }));
    let receive = |socket: &UdpSocket| {
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        socket.recv_from(&mut [0; 1_000]).unwrap()
    };
    let began = Instant::now();
    client.send_to(&[0; 1_000], relay["addresses"][0].as_str().unwrap()).unwrap();
    server.send_to(b"back", receive(&server).1).unwrap();
    assert_eq!(receive(&client).0, 4);
    assert!(began.elapsed() >= Duration::from_millis(110));
}

#[test]
fn held_data_arrives_later_unless_the_network_changes() {
    let mut driver = Driver::start();
    let [near, mut far] = driver.relay(&json!({}))();
    for hold in
        [json!({ "offline": true }), json!({ "byte_limit": 1 }), json!({ "receive_limit": 2 })]
    {
        driver.set(&hold);
        far.write_all(b"x").unwrap();
        assert!(is_silent(&near), "{hold}");
        driver.set(&json!({ "offline": false, "receive_limit": null, "byte_limit": null }));
        assert_eq!(read(&near, 1, DEADLINE), Ok(()));
    }
    assert_eq!(driver.set(&json!({ "network": 1 }))["received"], 3);
    drop(far);
    assert!(is_silent(&near));
}

#[test]
fn connections_are_cut_on_request_and_on_schedule() {
    let mut driver = Driver::start();
    let connect = driver.relay(&json!({ "disconnect_at": [1] }));
    let [mut busy, _far] = connect();
    let [mut idle, far] = connect();
    busy.write_all(&[0; 10_000]).unwrap();
    assert_eq!(read(&busy, 1, DEADLINE), Err(ErrorKind::UnexpectedEof));
    idle.write_all(b"x").unwrap();
    assert_eq!(read(&far, 1, DEADLINE), Ok(()));

    let link = driver.set(&json!({ "cuts": 1 }));
    assert_eq!([&link["disconnects"], &link["attempts"]], [&json!(1), &json!([0, 0])]);
    assert_eq!(read(&idle, 1, DEADLINE), Err(ErrorKind::UnexpectedEof));
    eventually("no connection is open", || driver.set(&json!({}))["open"] == 0);
}
