//! ejabberd with its message archive, and an XMPP client with stream management (XEP-0198) and group chat (XEP-0045).

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use roost_tools::bench::delivery::{Inbox, Plan};
use rustix::process::{Signal, geteuid};
use serde_json::json;

use super::Peers;
use crate::cluster::Roost;
use crate::deliveries::drive;
use crate::link::{Client, Framing, Link, Protocol, find, log_in_all};
use crate::process::{Processes, Server};
use crate::table::Figures;

/// The user and group `nobody`. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;
const OPEN_STREAM: &str = "<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' \
                           to='localhost' version='1.0'>";

/// The message archive's storage backend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Archive {
    /// A Mnesia table in memory, with a log on disk that is not synced.
    Mnesia,
    /// PostgreSQL with `synchronous_commit = off`.
    Postgres,
}

/// The folders of Debian's packages.
struct Installation {
    erlang: PathBuf,
    emulator: PathBuf,
    ejabberd: PathBuf,
    libraries: PathBuf,
}

fn installation(peers: &Peers) -> anyhow::Result<Installation> {
    let entry = |folder: &Path, prefix: &str| {
        let entries = fs::read_dir(folder).ok()?.flatten();
        let named = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
        named.map(|entry| entry.path()).min()
    };
    let under = |root: PathBuf| {
        let erlang = root.join("usr/lib/erlang");
        let libraries = root.join(format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH));
        let (emulator, ejabberd) = (entry(&erlang, "erts-")?, entry(&libraries, "ejabberd-")?);
        Some(Installation { erlang, emulator: emulator.join("bin"), ejabberd, libraries })
    };
    let unpacked = std::path::absolute(peers.peers.join("ejabberd"))?;
    under(unpacked).or_else(|| under("/".into())).with_context(|| peers.missing("ejabberd"))
}

/// The version; an error if something is not installed.
pub(crate) fn version(peers: &Peers, archive: Archive) -> anyhow::Result<String> {
    let folder = installation(peers)?.ejabberd;
    let name = folder.file_name().unwrap_or_default().to_string_lossy().replacen('-', " ", 1);
    Ok(match archive {
        Archive::Mnesia => name,
        Archive::Postgres => {
            format!(
                "{name} with {}",
                super::version_of(peers.program("postgresql/bin", "postgres")?)?
            )
        }
    })
}

/// Runs the plan on a new server, and checks that the archive has every message.
pub(crate) async fn measure(
    peers: &Peers,
    target: &Roost,
    archive: Archive,
    plan: &Plan,
) -> anyhow::Result<Figures> {
    let (folder, port) = (target.folder()?, target.port);
    let database = match archive {
        Archive::Postgres => Some(start_postgres(peers, folder.path(), port + 1).await?),
        Archive::Mnesia => None,
    };
    let mut server = start(peers, folder.path(), port, archive, plan).await?;
    let mut clients = log_in_all(plan.users, async |user| log_in(port, user).await).await?;
    for (user, client) in clients.iter_mut().enumerate() {
        let Some(group) = plan.group_of(user) else { break };
        let room = format!("g{group}@conference.localhost");
        let join = format!(
            "<presence to='{room}/u{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>"
        );
        call(client, &join, "<subject").await?;
        client.protocol.room = room;
    }
    let pids = database.iter().chain([&server]).map(|server| server.child.id());
    let (figures, messages) = drive(plan, clients, &Processes::of(pids)?).await?;
    server.child.stdin.as_ref().context("no input")?.write_all(b"\n")?;
    let archived: u64 = server.wait_for_output("archived: ").await?.trim().parse()?;
    // Both users of a direct chat have their own copy.
    let expected = messages * if plan.group.is_some() { 1 } else { 2 };
    ensure!(archived == expected, "the archive has {archived} messages instead of {expected}");
    Ok(Figures { items_per_frame: None, ..figures })
}

async fn start(
    peers: &Peers,
    folder: &Path,
    port: u16,
    archive: Archive,
    plan: &Plan,
) -> anyhow::Result<Server> {
    let (store, prepare, count) = match archive {
        Archive::Mnesia => (
            "mnesia",
            "{atomic, ok} = mnesia:change_table_copy_type(archive_msg, node(), disc_copies)",
            "Count = integer_to_binary(mnesia:table_info(archive_msg, size))",
        ),
        Archive::Postgres => (
            "sql",
            "ok",
            r#"{selected, _, [[Count]]} = ejabberd_sql:sql_query(<<"localhost">>, [<<"select count(*) from archive">>])"#,
        ),
    };
    let members = plan.group.unwrap_or(2) + 10;
    // YAML includes JSON. There are no shapers, and no modules but those that the workload needs.
    let config = json!({
        "hosts": ["localhost"],
        "fqdn": "localhost",
        "loglevel": "warning",
        "acme": { "auto": false },
        "s2s_access": "none",
        "auth_password_format": "plain",
        "cache_size": 100_000,
        "listen": [{ "module": "ejabberd_c2s", "ip": "127.0.0.1", "port": port, "backlog": 1024 }],
        "sql_type": "pgsql",
        "sql_server": "127.0.0.1",
        "sql_port": port + 1,
        "sql_database": "postgres",
        "sql_username": "bench",
        "modules": {
            "mod_mam": { "default": "always", "db_type": store },
            "mod_stream_mgmt": { "max_ack_queue": "infinity" },
            "mod_muc": {
                "history_size": 0,
                "max_users": members,
                "default_room_options":
                    { "mam": true, "persistent": true, "max_users": members, "presence_broadcast": ["moderator"] },
            },
        },
    });
    fs::write(folder.join("ejabberd.yml"), serde_json::to_string_pretty(&config)?)?;
    fs::write(folder.join("inetrc"), "{lookup, [file]}.\n{resolv_conf, \"\"}.\n")?;
    // Registers the users. Counts the archive when a line arrives, and ends with its input.
    let script = format!(
        r#"{prepare},
        [ok = ejabberd_auth:try_register(<<"u", (integer_to_binary(N))/binary>>, <<"localhost">>, <<"bench">>)
            || N <- lists:seq(0, {last})],
        io:format("users registered~n"), io:get_line(""),
        {count}, io:format("archived: ~s~n", [Count]), io:get_line(""), halt()."#,
        last = plan.users - 1
    );
    let installed = installation(peers)?;
    // Debian's `erl` script works only in /usr. The node has no name, so it needs no epmd.
    let mut command = Command::new(installed.emulator.join("erlexec"));
    command.current_dir(folder).env("HOME", folder).env("ERL_INETRC", folder.join("inetrc"));
    command.env("ROOTDIR", &installed.erlang).env("BINDIR", &installed.emulator);
    command.envs([("EMU", "beam"), ("PROGNAME", "erl"), ("ERL_CRASH_DUMP_BYTES", "0")]);
    command.env("ERL_LIBS", &installed.libraries).env("LD_LIBRARY_PATH", &installed.libraries);
    command.env("EJABBERD_CONFIG_PATH", folder.join("ejabberd.yml"));
    command.env("EJABBERD_LOG_PATH", folder.join("ejabberd.log"));
    // Idle schedulers must not spin: that would count as CPU time, and take it from the others.
    command.args(["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", "+Bd", "-noshell"]);
    command.args(["-mnesia", "dir", "\"mnesia\"", "dump_log_write_threshold", "50000"]);
    command.args(["-s", "ejabberd", "-eval", &script]);
    let mut server = Server::start(&mut command, &folder.join("output"), Signal::KILL)?;
    server.wait_for_output("users registered").await?;
    Ok(server)
}

async fn start_postgres(peers: &Peers, folder: &Path, port: u16) -> anyhow::Result<Server> {
    let data = folder.join("postgres");
    fs::create_dir(&data)?;
    if geteuid().is_root() {
        fs::set_permissions(folder, fs::Permissions::from_mode(0o755))?;
        chown(&data, Some(NOBODY), Some(NOBODY))?;
    }
    let command = |name| {
        let mut command = Command::new(peers.program("postgresql/bin", name)?);
        command.current_dir(&data).arg("-D").arg(&data);
        if geteuid().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        anyhow::Ok(command)
    };
    let options =
        ["--username=bench", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"];
    let created = command("initdb")?.args(options).output();
    let created = created.context("cannot run initdb (root runs it as the user nobody)")?;
    ensure!(created.status.success(), "initdb: {}", String::from_utf8_lossy(&created.stderr));
    let mut postgres = command("postgres")?;
    postgres.args(["-h", "127.0.0.1", "-k", "", "-p", &port.to_string()]);
    postgres.args(["--synchronous_commit=off", "--shared_buffers=512MB", "--max_wal_size=4GB"]);
    let mut server = Server::start(&mut postgres, &folder.join("postgres.log"), Signal::QUIT)?;
    server.wait_for_output("ready to accept connections").await?;
    Ok(server)
}

async fn log_in(port: u16, user: usize) -> anyhow::Result<Client<Xmpp>> {
    let protocol = Xmpp { room: String::new(), stanzas: 0, sends: 0 };
    let mut client = Client { link: Link::open(port).await?, protocol };
    let login = BASE64_STANDARD.encode(format!("\0u{user}\0bench"));
    let auth =
        format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{login}</auth>");
    let bind = "<iq type='set' id='bind'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";
    for (request, response) in [
        (OPEN_STREAM, "<stream:features"),
        (&auth, "<success"),
        (OPEN_STREAM, "<stream:features"),
        (bind, "<jid>"),
        ("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled"),
    ] {
        call(&mut client, request, response).await?;
    }
    client.protocol.stanzas = 0;
    call(&mut client, "<presence/>", "<presence").await?;
    Ok(client)
}

/// Writes a request, and reads up to the first element that contains `response`.
async fn call(client: &mut Client<Xmpp>, request: &str, response: &str) -> anyhow::Result<()> {
    client.link.output.extend(request.as_bytes());
    loop {
        let element = client.link.next(Xmpp::FRAMING).await?;
        client.protocol.inspect_element(&element)?;
        if find(&element, response.as_bytes()).is_some() {
            return Ok(());
        }
    }
}

/// A client's state.
struct Xmpp {
    room: String,
    /// Stanzas received since stream management was enabled.
    stanzas: u64,
    sends: u64,
}

impl Xmpp {
    /// Fails on an error element, counts a stanza, and returns the element's name.
    fn inspect_element<'a>(&mut self, element: &'a [u8]) -> anyhow::Result<&'a [u8]> {
        let name = name(element);
        if matches!(name, b"failure" | b"failed" | b"stream:error")
            || find(element, b"<error").is_some()
        {
            bail!("the server sent {}", String::from_utf8_lossy(element));
        }
        self.stanzas += u64::from(matches!(name, b"message" | b"presence" | b"iq"));
        Ok(name)
    }
}

fn name(element: &[u8]) -> &[u8] {
    element[1..].split(|byte| matches!(byte, b' ' | b'/' | b'>')).next().unwrap_or_default()
}

/// The length of the first element. In this workload, no element contains another with the same name.
fn element_length(input: &[u8]) -> Option<usize> {
    let tag = &input[..=find(input, b">")?];
    let name = name(tag);
    if tag.ends_with(b"/>") || tag.ends_with(b"?>") || name == b"stream:stream" {
        return Some(tag.len());
    }
    let mut end = tag.len();
    loop {
        end += find(&input[end..], b"</")? + 2;
        if input[end..].strip_prefix(name).is_some_and(|rest| rest.starts_with(b">")) {
            return Some(end + name.len() + 1);
        }
    }
}

impl Protocol for Xmpp {
    const FRAMING: Framing = element_length;

    /// The server answers a direct message's `<r/>` with `<a/>`, and a room answers by reflecting the message.
    fn send(&mut self, to: Option<usize>, body: &str, output: &mut Vec<u8>) -> anyhow::Result<()> {
        self.sends += 1;
        let (id, room) = (self.sends, &self.room);
        Ok(match to {
            Some(user) => write!(
                output,
                "<message type='chat' id='{id}' to='u{user}@localhost'><body>{body}</body></message>\
                 <r xmlns='urn:xmpp:sm:3'/>"
            ),
            None => write!(
                output,
                "<message type='groupchat' id='{id}' to='{room}'><body>{body}</body></message>"
            ),
        }?)
    }

    /// `<a/>` has no response, so the last one is followed by a query: a stream is processed in order.
    fn acknowledge(&mut self, last: bool, output: &mut Vec<u8>) -> anyhow::Result<()> {
        write!(output, "<a xmlns='urn:xmpp:sm:3' h='{}'/>", self.stanzas)?;
        if last {
            output.extend(b"<iq type='get' id='last'><query xmlns='urn:xmpp:mam:2'/></iq>");
        }
        Ok(())
    }

    /// The server's own `<r/>` waits for the next regular acknowledgement.
    fn handle(&mut self, element: &[u8], inbox: &mut Inbox, _: &mut Vec<u8>) -> anyhow::Result<()> {
        match self.inspect_element(element)? {
            b"message" => {
                inbox.frame(1);
                if let Some((start, end)) = find(element, b"<body>").zip(find(element, b"</body>"))
                    && inbox.message(&element[start + "<body>".len()..end])?
                {
                    inbox.sent();
                }
            }
            b"a" => inbox.sent(),
            b"iq" => inbox.confirmed(),
            _ => {}
        }
        Ok(())
    }
}
