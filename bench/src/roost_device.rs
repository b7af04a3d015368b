//! Roost as the load generator sees it: devices on WebSockets with MessagePack, and a backend on HTTP.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::BytesMut;
use roost_config::auth::{Grant, Rights, SigningKey};
use roost_config::keys::ClusterKeys;
use roost_protocol::{
    Ack, CompactString, Connect, Device, DeviceKind, Encoding, Request, SUBPROTOCOL_MSGPACK,
    SendMessage, Target, WEBSOCKET_PATH, build, format_compact, limits,
};
use roost_tools::bench::delivery::{Inbox, Plan};
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::link::{Client, Framing, Link, Protocol, find, log_in_all};

/// WebSocket opcodes, with the bit of a final frame.
const BINARY: u8 = 0x82;
const PING: u8 = 0x89;
const PONG: u8 = 0x8a;
/// A request's kind is its ID modulo this.
const KINDS: u64 = 4;
const SEND: u64 = 0;
const ACK: u64 = 1;
const LAST_ACK: u64 = 2;
const LOGIN: u64 = 3;
/// Requests that [`pipeline`] keeps in flight.
const PIPELINED: usize = 1_000;

/// The ID of a numbered user.
pub(crate) fn user_id(user: usize) -> String {
    format!("u{user}")
}

/// An administrator's access to a cluster.
pub(crate) struct Backend {
    http: reqwest::Client,
    key: SigningKey,
    token: String,
    ports: Vec<u16>,
}

impl Backend {
    /// Waits until the cluster uses its newest state machine version.
    pub(crate) async fn open(cluster: &Cluster) -> anyhow::Result<Self> {
        let http = roost_outbound::builder().no_proxy().timeout(Duration::from_secs(60)).build()?;
        let key = SigningKey::new(ClusterKeys::open(&cluster.keys())?.token())?;
        let token = mint(&key, "admin", Rights::Admin)?;
        let backend = Self { http, key, token, ports: cluster.ports() };
        for _ in 0..600 {
            let state = backend.call(backend.http.get(backend.url("/v1/cluster"))).await?;
            if state["rules"] == state["knows_rules"] {
                return Ok(backend);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!("the cluster did not activate its newest state machine version")
    }

    fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.ports[0])
    }

    async fn call(&self, request: reqwest::RequestBuilder) -> anyhow::Result<Value> {
        let response = request.bearer_auth(&self.token).send().await?;
        let (status, body) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{status}: {body}");
        Ok(serde_json::from_str(&body)?)
    }

    /// Begins a request to the first node.
    pub(crate) fn http(&self, method: reqwest::Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, self.url(path)).bearer_auth(&self.token)
    }

    /// Makes a request on behalf of a user.
    pub(crate) async fn request(&self, user: &str, request: Value) -> anyhow::Result<Value> {
        let url = self.url(&format!("/v1/users/{user}/requests"));
        self.call(self.http.post(url).json(&request)).await
    }

    /// Reads a resource.
    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.call(self.http.get(self.url(path))).await
    }

    /// Creates a resource.
    pub(crate) async fn post(&self, path: &str, value: Value) -> anyhow::Result<Value> {
        self.call(self.http.post(self.url(path)).json(&value)).await
    }

    /// Replaces a setting, such as a webhook or the policies.
    pub(crate) async fn put(&self, path: &str, value: Value) -> anyhow::Result<Value> {
        self.call(self.http.put(self.url(path)).json(&value)).await
    }

    /// Connects a user's device to the first node.
    pub(crate) async fn device(&self, user: &str) -> anyhow::Result<Client<Roost>> {
        log_in(self.ports[0], mint(&self.key, user, Rights::User)?, None).await
    }

    /// Creates a `group` or a `channel`, whose members join in the given order, and returns its ID.
    pub(crate) async fn create(
        &self,
        kind: &str,
        owner: usize,
        others: impl Iterator<Item = usize>,
    ) -> anyhow::Result<CompactString> {
        let (owner, others) = (user_id(owner), others.map(user_id).collect::<Vec<_>>());
        let mut batches = others.chunks(limits::MAX_USERS_PER_REQUEST - 1);
        let create = json!({ "kind": kind, "members": batches.next(), "client_id": client_id() });
        let created = self.request(&owner, json!({ "create_conversation": create })).await?;
        let id = created["conversation"].as_str().context("no conversation was created")?;
        let mut members = others.len() + 1;
        for batch in batches {
            let add = json!({ "add_members": { "conversation": id, "members": batch } });
            members = serde_json::from_value(self.request(&owner, add).await?["members"].take())?;
        }
        ensure!(members == others.len() + 1, "the {kind} has only {members} members");
        Ok(id.into())
    }

    /// Connects the plan's users, to the nodes in turn. `groups` has the IDs of the plan's groups.
    pub(crate) async fn devices(
        &self,
        plan: &Plan,
        groups: &[CompactString],
    ) -> anyhow::Result<Vec<Client<Roost>>> {
        log_in_all(plan.users, async |user| {
            let token = mint(&self.key, &user_id(user), Rights::User)?;
            let group = plan.group_of(user).map(|group| groups[group].clone());
            log_in(self.ports[user % self.ports.len()], token, group).await
        })
        .await
    }
}

fn mint(key: &SigningKey, user: &str, rights: Rights) -> anyhow::Result<String> {
    Ok(key.mint(&Grant { user: user.parse()?, device: None, rights, ttl_s: 86_400 })?)
}

/// A random client ID, as long as the SDK's.
pub(crate) fn client_id() -> CompactString {
    format_compact!("{:032x}", rand::random::<u128>())
}

async fn log_in(
    port: u16,
    token: String,
    group: Option<CompactString>,
) -> anyhow::Result<Client<Roost>> {
    let mut link = Link::open(port).await?;
    link.output = format!(
        "GET {WEBSOCKET_PATH} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Protocol: {SUBPROTOCOL_MSGPACK}\r\n\r\n"
    )
    .into();
    let head = link.next(|input| Some(find(input, b"\r\n\r\n")? + 4)).await?;
    ensure!(head.starts_with(b"HTTP/1.1 101"), "{}", String::from_utf8_lossy(&head));
    let protocol = Roost { group, requests: 0, start: 0, seq: 0, encoded: BytesMut::new() };
    let mut client = Client { link, protocol };
    let device = build!(Device { id: "phone".into(), kind: DeviceKind::App });
    let (token, after, window, applied, mark) = (token.into(), None, None, None, None);
    let connect = Request::Connect(build!(Connect { token, device, after, window, applied, mark }));
    let tail = call(&mut client, &connect, "tail").await?;
    if tail > 0 {
        call(&mut client, &Request::Ack(build!(Ack { seq: tail })), "cursor").await?;
    }
    (client.protocol.start, client.protocol.seq) = (tail, tail);
    Ok(client)
}

/// Makes a request, and returns one number of its response.
async fn call(client: &mut Client<Roost>, request: &Request, field: &str) -> anyhow::Result<u64> {
    let number = |ok: Reader<'_>| ok.field(field)?.with_context(|| format!("no {field}"))?.number();
    exchange(client, request, number).await
}

/// Repeats a request, checking only that each succeeds.
pub(crate) async fn ask(
    client: &mut Client<Roost>,
    request: &Request,
    count: usize,
) -> anyhow::Result<()> {
    for _ in 0..count {
        exchange(client, request, |_| Ok(())).await?;
    }
    Ok(())
}

/// Pipelines requests up to the node's limit, until the given number have succeeded. Skips pushes.
pub(crate) async fn pipeline(
    Client { link, protocol }: &mut Client<Roost>,
    request: impl Fn() -> Request,
    count: usize,
) -> anyhow::Result<()> {
    let (mut done, mut in_flight) = (0, 0);
    while done < count {
        while in_flight < PIPELINED.min(count - done) {
            protocol.request(LOGIN, &request(), &mut link.output);
            in_flight += 1;
        }
        link.flush().await?;
        let respond = |frame: &[u8], output: &mut Vec<u8>| {
            let Some(envelope) = envelope(frame, output)? else { return Ok(()) };
            in_flight -= usize::from(envelope.field("id")?.is_some());
            done += usize::from(envelope.field("ok")?.is_some());
            if let Some(error) = envelope.field("error")? {
                let code = error.field("code")?.map(|mut code| code.bytes()).transpose()?;
                ensure!(code == Some(b"overloaded"), refusal(frame));
            }
            Ok(())
        };
        link.frames(Roost::FRAMING, respond).await?;
    }
    Ok(())
}

/// Makes a request, and reads its response with `read`. Skips pushes.
async fn exchange<T>(
    client: &mut Client<Roost>,
    request: &Request,
    read: impl FnOnce(Reader<'_>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    client.protocol.request(LOGIN, request, &mut client.link.output);
    loop {
        let frame = client.link.next(Roost::FRAMING).await?;
        let Some(envelope) = envelope(&frame, &mut client.link.output)? else { continue };
        if envelope.field("id")?.is_some() {
            return read(envelope.field("ok")?.with_context(|| refusal(&frame))?);
        }
    }
}

/// A device's state.
pub(crate) struct Roost {
    group: Option<CompactString>,
    requests: u64,
    /// The queue's tail at login. Items up to it are not part of the run.
    start: u64,
    /// The newest sequence received.
    seq: u64,
    encoded: BytesMut,
}

impl Roost {
    fn request(&mut self, kind: u64, operation: &Request, output: &mut Vec<u8>) {
        self.requests += 1;
        self.encoded.clear();
        Encoding::MessagePack.write_request(
            self.requests * KINDS + kind,
            operation,
            false,
            &mut self.encoded,
        );
        write_frame(BINARY, &self.encoded, output);
    }

    fn items(&mut self, mut list: Reader<'_>, inbox: &mut Inbox) -> anyhow::Result<()> {
        let before = self.seq;
        for _ in 0..list.number()? {
            let (mut seq, mut body) = (0, None);
            for _ in 0..list.number()? {
                match list.bytes()? {
                    b"seq" => seq = list.number()?,
                    b"message" => {
                        for _ in 0..list.number()? {
                            match list.bytes()? {
                                b"body" => body = Some(list.bytes()?),
                                _ => list.skip()?,
                            }
                        }
                    }
                    _ => list.skip()?,
                }
            }
            if seq > self.start {
                ensure!(seq == self.seq + 1, "item {seq} followed item {}", self.seq);
                self.seq = seq;
                body.map(|body| inbox.message(body)).transpose()?;
            }
        }
        if self.seq > before {
            inbox.frame(self.seq - before);
        }
        Ok(())
    }
}

impl Protocol for Roost {
    const FRAMING: Framing = |input| payload(input).map(|payload| payload.end);

    fn send(&mut self, to: Option<usize>, body: &str, output: &mut Vec<u8>) -> anyhow::Result<()> {
        let target = match to {
            Some(user) => Target::User(user_id(user).into()),
            None => Target::Conversation(self.group.clone().context("not in a group")?),
        };
        let (client_id, body) = (client_id(), body.into());
        let message = build!(SendMessage { target, client_id, body });
        self.request(SEND, &Request::Send(message), output);
        Ok(())
    }

    fn acknowledge(&mut self, last: bool, output: &mut Vec<u8>) -> anyhow::Result<()> {
        let kind = if last { LAST_ACK } else { ACK };
        self.request(kind, &Request::Ack(build!(Ack { seq: self.seq, lazy: !last })), output);
        Ok(())
    }

    fn handle(
        &mut self,
        frame: &[u8],
        inbox: &mut Inbox,
        output: &mut Vec<u8>,
    ) -> anyhow::Result<()> {
        let Some(envelope) = envelope(frame, output)? else { return Ok(()) };
        if let Some(push) = envelope.field("items")? {
            return self.items(push.field("items")?.context("a push has no items")?, inbox);
        }
        let kind = envelope.field("id")?.with_context(|| refusal(frame))?.number()? % KINDS;
        let rejected = match envelope.field("error")? {
            Some(error) => {
                let code = error.field("code")?.map(|mut code| code.bytes()).transpose()?;
                ensure!(code == Some(b"overloaded"), refusal(frame));
                true
            }
            None => false,
        };
        match kind {
            SEND if rejected => inbox.send_rejected(),
            _ if rejected => inbox.ack_rejected(),
            SEND => inbox.sent(),
            LAST_ACK => inbox.confirmed(),
            _ => {}
        }
        Ok(())
    }
}

fn refusal(frame: &[u8]) -> String {
    format!("unexpected frame: {}", frame.escape_ascii())
}

/// Where the payload of the first WebSocket frame is, if that frame is complete.
fn payload(input: &[u8]) -> Option<std::ops::Range<usize>> {
    let (start, length) = match *input.get(1)? {
        126 => (4, big_endian(input.get(2..4)?) as usize),
        127 => (10, big_endian(input.get(2..10)?) as usize),
        length => (2, usize::from(length)),
    };
    (start + length <= input.len()).then_some(start..start + length)
}

/// A frame's envelope; `None` for a ping, which this answers.
fn envelope<'a>(frame: &'a [u8], output: &mut Vec<u8>) -> anyhow::Result<Option<Reader<'a>>> {
    let payload = &frame[payload(frame).context("an incomplete frame")?];
    match frame[0] {
        BINARY => return Ok(Some(Reader(payload))),
        PING => write_frame(PONG, payload, output),
        _ => bail!(refusal(frame)),
    }
    Ok(None)
}

/// Appends a masked frame of less than 64 KiB.
fn write_frame(opcode: u8, payload: &[u8], output: &mut Vec<u8>) {
    match payload.len() {
        length @ ..126 => output.extend([opcode, 0x80 | length as u8]),
        length => output.extend([opcode, 0x80 | 126, (length >> 8) as u8, length as u8]),
    }
    let mask: [u8; 4] = rand::random();
    output.extend(mask);
    output.extend(payload.iter().enumerate().map(|(index, byte)| byte ^ mask[index % 4]));
}

fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Reads MessagePack in place.
#[derive(Clone, Copy)]
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> anyhow::Result<&'a [u8]> {
        self.0.split_off(..length).context("a truncated envelope")
    }

    /// An unsigned integer, or the length that starts a string, array or map.
    fn number(&mut self) -> anyhow::Result<u64> {
        let width = match self.take(1)?[0] {
            marker @ 0x00..=0x7f => return Ok(marker.into()),
            marker @ 0x80..=0x9f => return Ok((marker & 0x0f).into()),
            marker @ 0xa0..=0xbf => return Ok((marker & 0x1f).into()),
            0xc0 | 0xc2 | 0xc3 => 0,
            0xc4 | 0xcc | 0xd9 => 1,
            0xc5 | 0xcd | 0xda | 0xdc | 0xde => 2,
            0xc6 | 0xce | 0xdb | 0xdd | 0xdf => 4,
            0xcf => 8,
            marker => bail!("unexpected MessagePack type {marker:#x}"),
        };
        Ok(big_endian(self.take(width)?))
    }

    fn bytes(&mut self) -> anyhow::Result<&'a [u8]> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn skip(&mut self) -> anyhow::Result<()> {
        match self.0.first() {
            Some(0xa0..=0xbf | 0xc4..=0xc6 | 0xd9..=0xdb) => self.bytes().map(drop),
            Some(0x90..=0x9f | 0xdc | 0xdd) => (0..self.number()?).try_for_each(|_| self.skip()),
            Some(0x80..=0x8f | 0xde | 0xdf) => {
                (0..2 * self.number()?).try_for_each(|_| self.skip())
            }
            _ => self.number().map(drop),
        }
    }

    /// A reader at the value of one of this map's keys.
    fn field(mut self, key: &str) -> anyhow::Result<Option<Self>> {
        for _ in 0..self.number()? {
            if self.bytes()? == key.as_bytes() {
                return Ok(Some(self));
            }
            self.skip()?;
        }
        Ok(None)
    }
}
