//! Renders `docs/reference/limits.md` from the constants that enforce the limits.

use roost_api::users::MAX_TOKEN_TTL_S;
use roost_backups::limits as backups;
use roost_config::auth::{MAX_KEYS, MIN_SECRET_BYTES};
use roost_config::limits as config;
use roost_edge::limits as http;
use roost_protocol::limits as protocol;
use roost_reference::{check, root, table};
use roost_service::limits as service;
use roost_storage::limits as store;
use roost_tools::limits as tools;
use roost_tools::output::number;

const INTRODUCTION: &str = "\
# Limits reference

The limit of every input. Lengths count bytes of UTF-8, before any JSON escaping. Fields that are each within their limit are
accepted together, on every transport. Past a limit, a request is refused with `too_large` (HTTP 413) and an error that names the
field, unless the table says otherwise. [Connection limits](../operations/limits.md) covers connections, backpressure and timeouts,
and [Policies](../operations/policies.md#limits) covers rates.";

/// An input, its limit, and a remark.
type Row<'a> = (&'a str, String, &'a str);

fn count(value: usize) -> String {
    number(value as u64)
}

fn bytes(value: usize) -> String {
    let units = [(30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.iter().find(|(shift, _)| value > 4_096 && value.is_multiple_of(1 << shift)) {
        Some((shift, unit)) => format!("{} {unit}", value >> shift),
        None => format!("{} bytes", count(value)),
    }
}

fn days(seconds: u64) -> String {
    format!("{} days", number(seconds / 86_400))
}

/// The value of `NAME = N << 20` in an SDK's source.
fn sdk_bytes(file: &str, name: &str) -> String {
    let source = std::fs::read_to_string(root().join("sdk").join(file)).expect("the file exists");
    let (_, rest) = source.split_once(&format!("{name} = ")).expect("it has the constant");
    let (mebibytes, _) = rest.split_once(" << 20\n").expect("the constant is in MiB");
    bytes(mebibytes.parse::<usize>().expect("it is a number") << 20)
}

fn section(title: &str, rows: &[Row<'_>]) -> String {
    let cells =
        |(input, limit, remark): &Row<'_>| [(*input).into(), limit.clone(), (*remark).into()];
    let rows: Vec<[String; 3]> = rows.iter().map(cells).collect();
    format!("## {title}\n\n{}", table(["Input", "Limit", "Notes"], &rows))
}

#[rustfmt::skip]
fn fields() -> String {
    let profiles = format!("{} always fit; more are refused if their JSON exceeds a frame", service::PROFILES_THAT_FIT);
    section("Fields", &[
        ("ID of a user, device, conversation or webhook; `client_id`", bytes(protocol::MAX_ID_BYTES), "Not empty; `bad_request`"),
        ("Message `body`", bytes(protocol::MAX_BODY_BYTES), "After decoding, for `body_base64`"),
        ("`content_type`", bytes(protocol::MAX_CONTENT_TYPE_BYTES), ""),
        ("`mentions`", count(protocol::MAX_MENTIONS), ""),
        ("`ttl_ms`", days(roost_storage::messages::MAX_TTL_MS / 1_000), "`bad_request`"),
        ("`roost.sources` in a message's `data`", bytes(protocol::MAX_SOURCES_BYTES), "In addition to the limit of `data`"),
        ("Label of a conversation", bytes(protocol::MAX_LABEL_BYTES), ""),
        ("`slow_ms` of a conversation", number(protocol::MAX_SLOW_MS), "`bad_request`"),
        ("`data` of a message, conversation or profile", bytes(protocol::MAX_DATA_BYTES), "All keys and values together"),
        ("`name` of a conversation or profile; `remark`", bytes(protocol::MAX_NAME_BYTES), ""),
        ("`picture` of a conversation or profile", bytes(protocol::MAX_PICTURE_BYTES), ""),
        ("`text` of a contact request", bytes(protocol::MAX_GREETING_BYTES), ""),
        ("`reaction`", bytes(protocol::MAX_REACTION_BYTES), ""),
        ("Push `token`", bytes(protocol::MAX_PUSH_TOKEN_BYTES), "`bad_request` on its HTTP route"),
        ("Push `service`", bytes(protocol::MAX_ID_BYTES), "`bad_request` in `set_push`"),
        ("`members` of one request; `users` of `presence`", count(protocol::MAX_USERS_PER_REQUEST), "`presence` is also refused if its response exceeds a frame"),
        ("`users` of `profiles`", count(protocol::MAX_PROFILES), &profiles),
        ("`limit` of a page", count(protocol::MAX_PAGE), "`bad_request`. A page also ends where it fills a frame"),
        ("`after` of `conversations`", bytes(protocol::MAX_PLACE_BYTES), "`bad_request` on its HTTP route. In the order by ID it is an ID, with that limit"),
        ("`after` of `browse`", bytes(protocol::MAX_BROWSE_CURSOR_BYTES), ""),
        ("Conversations that a guest is invited into at once", count(service::MAX_GUEST_CONVERSATIONS), ""),
        ("`note` of a legal hold", bytes(roost_storage::legal_holds::MAX_HOLD_NOTE_BYTES), ""),
        ("`mark`, `cache_mark`", bytes(protocol::MAX_MARK_BYTES), "A longer one counts as unknown"),
        ("People in one request for invitations", count(service::MAX_INVITEES), ""),
        ("Open invitations of a user", count(service::MAX_INVITATIONS_PER_USER), "One more ends the oldest"),
        ("`join` of the sign-in settings", count(service::MAX_JOINED_GROUPS), ""),
        ("Failed sign-ins, per minute and address", count(service::SIGN_INS_PER_MINUTE as usize), "At each node, and a sixth of them at once; further ones get `rate_limited`. A valid proof always works"),
        ("Sign-ins from one address that call the provider at once", count(service::PROVIDER_CALLS_PER_ADDRESS), "Further ones wait"),
        ("A user's links for further devices, per minute", count(service::DEVICE_LINKS_PER_MINUTE as usize), "At each node; `rate_limited`"),
        ("Conversations in the `changes` of `connect`", count(service::MAX_BACKLOG_CHANGES), "With more, the field is absent"),
        ("`window`", number(protocol::MAX_WINDOW.into()), "A larger one is reduced"),
    ])
}

#[rustfmt::skip]
fn totals() -> String {
    section("Totals", &[
        ("Members of a group or channel", count(roost_storage::members::MAX_MEMBERS), ""),
        ("Of those, members who are not yet converted to its stream, or already read from the most streams", count(store::MAX_FAN_OUT), "See [streams](../storage.md#streams)"),
        ("Members with `until_delivered` retention", count(roost_storage::members::MAX_MEMBERS_TOLD_OF_CHANGES), ""),
        ("Banned users of a conversation", count(roost_storage::members::MAX_BANNED), ""),
        ("Pinned messages of a conversation", count(roost_storage::conversations::MAX_PINNED), ""),
        ("Distinct reactions to a message", count(roost_storage::reactions::MAX_REACTIONS), ""),
        ("Distinct reactions to a message that one member introduces", count(roost_storage::reactions::MAX_REACTIONS_INTRODUCED), "Removed ones count"),
        ("Devices of a user", count(roost_storage::devices::MAX_DEVICES_PER_USER), "A further one evicts the least recently used, first among those without a push token"),
        ("Users whose presence one connection watches", count(service::MAX_WATCHED), ""),
        ("Webhooks and push senders", count(roost_storage::webhooks::MAX_WEBHOOKS), ""),
        ("Incoming webhooks", count(roost_storage::webhooks::MAX_INCOMING_WEBHOOKS), ""),
        ("Posts of an incoming webhook at a node", format!("{} a minute", service::HOOK_POSTS_PER_MINUTE), "HTTP 429, with `Retry-After`"),
        ("Text that it posts at a node", format!("{} a day", bytes(service::HOOK_BYTES_PER_DAY as usize)), "HTTP 429, with `Retry-After`"),
        ("Legal holds", count(roost_storage::legal_holds::MAX_LEGAL_HOLDS), ""),
        ("Sites of a hub", count(roost_storage::sites::MAX_SITES), "Revoked ones count until they are forgotten"),
        ("People of a site", count(roost_storage::sites::MAX_SITE_PEOPLE), ""),
        ("WeChat accounts", count(service::MAX_WECHAT_ACCOUNTS), ""),
        ("Notifications that a push sender retries", count(service::MAX_PUSH_RETRIES), "The oldest are dropped"),
        ("Minutes for which it retries one", count((service::MAX_PUSH_AGE_MS / 60_000) as usize), "It is dropped"),
        ("Nodes of a cluster", count(roost_cluster::MAX_NODES), "`bad_request`"),
    ])
}

#[rustfmt::skip]
fn attachments() -> String {
    let size = format!("The setting `max_file_size`, up to {}", bytes(config::MAX_UPLOAD_BYTES as usize));
    let quota = format!("The setting `file_quota`. Each file counts {} more than its length", bytes(roost_storage::files::FILE_OVERHEAD_BYTES as usize));
    let min_rate = format!("{} in {} s", bytes(service::MIN_TRANSFER_BYTES), service::TRANSFER_TIMEOUT.as_secs());
    section("Attachments", &[
        ("Uploaded file", bytes(config::DEFAULT_FILE_BYTES as usize), &size),
        ("All files of one user", bytes(config::DEFAULT_FILE_QUOTA_BYTES as usize), &quota),
        ("`name` of a file", bytes(roost_storage::files::MAX_FILE_NAME_BYTES), ""),
        ("`content_type` of a file", bytes(roost_storage::messages::MAX_CONTENT_TYPE_BYTES), ""),
        ("`width`, `height` and `duration_ms`", number(u32::MAX.into()), "`bad_request`"),
        ("Form of an upload, without its file", bytes(http::MAX_REQUEST_BODY_BYTES), "`bad_request`"),
        ("`files` of a message", count(protocol::MAX_FILES_PER_MESSAGE), ""),
        ("`files` of `POST /v1/file-urls`", count(service::MAX_FILE_URLS), ""),
        ("Uploads of one user at a node", count(service::MAX_TRANSFERS_PER_USER), "Others wait"),
        ("Uploads at a node", count(service::MAX_TRANSFERS), &format!("Fewer with a [memory budget](../operations/memory.md). Others wait, if they are longer than {}", bytes(service::SMALL_TRANSFER_BYTES))),
        ("Requests that add to one upload", count(roost_storage::files::MAX_UPLOAD_ATTEMPTS), "The oldest ends"),
        ("`Upload-Metadata` that `HEAD` returns", bytes(roost_storage::files::MAX_UPLOAD_METADATA_BYTES), "Of a longer one, only the name and the type"),
        ("Address of the bucket for files", bytes(roost_storage::files::bucket::MAX_BUCKET_URL_BYTES), "`bad_request`"),
        ("Conversations with a file that its uploader removes", count(roost_storage::files::MAX_CHECKED_CONVERSATIONS), "Above that, only a backend removes it"),
        ("Running backups that hold files", count(roost_storage::files::MAX_BACKUP_HOLDS), ""),
        ("Slowest transfer", min_rate, "A slower one is closed; a resumable upload keeps what arrived"),
    ])
}

#[rustfmt::skip]
fn applications() -> String {
    let signals = format!("`rate_limited`; {} may come at once", service::SIGNALS_PER_MINUTE / 6);
    let streaming = format!("Then it is marked as interrupted, as it is after {} s without an `append`", protocol::STREAMING_SILENCE_MS / 1_000);
    let memory = "Less with a [memory budget](../operations/memory.md), and half for one sender; `overloaded`";
    section("Applications", &[
        ("`key` of a conversation", bytes(protocol::MAX_CONVERSATION_KEY_BYTES), "Not empty"),
        ("Prefix of a list", "That of the ID, key or name".into(), ""),
        ("`users` of `GET /v1/presence`", count(protocol::MAX_PROFILES), ""),
        ("Users whose profiles one connection watches", count(service::MAX_WATCHED), ""),
        ("`type` of a signal", bytes(protocol::MAX_ID_BYTES), "Not empty; `bad_request`"),
        ("`data` of a signal", bytes(protocol::MAX_SIGNAL_BYTES), "All keys and values together"),
        ("Signals of a user at a node", format!("{} a minute", service::SIGNALS_PER_MINUTE), &signals),
        ("Members who get a signal without `to`", count(service::MAX_SIGNAL_MEMBERS), ""),
        ("Text of a streaming message", bytes(protocol::MAX_BODY_BYTES), "All pieces together"),
        ("Duration of a streaming message", format!("{} minutes", protocol::MAX_STREAMING_MS / 60_000), &streaming),
        ("Filtered pieces of a user at a node", format!("{} a second", service::FILTERED_PIECES_PER_SECOND), "Further ones wait, or get `rate_limited`"),
        ("Concurrent filter calls of a user at a node", count(service::FILTER_CALLS_PER_USER), "Further ones wait"),
        ("All text that is streaming", bytes(roost_config::MemoryBudget::default().of(roost_config::Share::Streaming)), memory),
        ("`reason` of a report", bytes(protocol::MAX_REASON_BYTES), ""),
        ("Open reports by one user", count(roost_storage::reports::MAX_OPEN_REPORTS), ""),
        ("Age of an open report", days(roost_storage::reports::REPORT_KEPT_MS / 1_000), "Then it is deleted"),
    ])
}

#[rustfmt::skip]
fn searches() -> String {
    use service::search;
    let hits = format!("{} by default; `bad_request`", protocol::DEFAULT_SEARCH_HITS);
    let prefix = format!("At least {} characters", search::MIN_PREFIX_CHARS);
    let work = format!("{} candidates or {} ms", count(search::MAX_CANDIDATES), search::MAX_PAGE_TIME.as_millis());
    let at_once = format!("{} running, {} waiting", service::MAX_RUNNING_SEARCHES, service::MAX_WAITING_SEARCHES);
    section("Search", &[
        ("`text` of a search", bytes(protocol::MAX_SEARCH_BYTES), ""),
        ("Terms of a search", count(search::MAX_TERMS), "A phrase is one term"),
        ("`limit` of a search", count(protocol::MAX_SEARCH_HITS), &hits),
        ("`after` of a search", bytes(protocol::MAX_SEARCH_CURSOR_BYTES), "`bad_request`"),
        ("Prefix", prefix, "`bad_request`"),
        ("Indexed part of a word", bytes(search::INDEXED_WORD_BYTES), "A longer word is still matched whole"),
        ("Highlights in a body or a file name", count(search::MAX_RANGES), "Further matches are not marked"),
        ("Work for one page", work, "Of what the reader can see. Then the page is short, with `more`"),
        ("Wait for the index", format!("{} s", search::MAX_LAG.as_secs()), "Then the page has `complete: false`"),
        ("Searches of a user at a node", format!("{} a minute", service::SEARCHES_PER_MINUTE), "`rate_limited`; all may come at once. Searches for people and pages of `browse` count too"),
        ("Concurrent searches of a user at a node", "1".to_owned(), "Further ones wait, and get `overloaded` at their deadline"),
        ("Searches at a node", at_once, "`overloaded` (HTTP 503)"),
    ])
}

#[rustfmt::skip]
fn transports() -> String {
    let reads = format!("{} of a user, {} of a backend; further ones wait", service::READS_PER_USER, service::READS_PER_BACKEND);
    section("Frames and HTTP requests", &[
        ("WebSocket message or QUIC frame", bytes(protocol::MAX_FRAME_BYTES), "As encoded; a longer one closes the connection"),
        ("The same, before `connect` has succeeded", bytes(http::MAX_CONNECT_BYTES), ""),
        ("Values in a request", count(protocol::MAX_REQUEST_VALUES), "`bad_request`"),
        ("Nesting of MessagePack", format!("{} levels", protocol::MAX_DEPTH), "`bad_request`"),
        ("Requests in flight on a connection", count(protocol::MAX_IN_FLIGHT), "Further ones wait"),
        ("Reads that may need the disk, at once on a node", count(service::MAX_RUNNING_READS), &reads),
        ("HTTP request line and headers", bytes(http::MAX_HEAD_BYTES), "Includes the query; HTTP 431 or 414"),
        ("HTTP headers", count(http::MAX_HEADERS), "HTTP 431"),
        ("Requests in progress on an HTTP/2 connection", count(http::MAX_HTTP2_STREAMS as usize), "Long polls count too. A client must queue further ones, or open another connection; otherwise `REFUSED_STREAM`"),
        ("Parameter in an HTTP path", bytes(protocol::MAX_ID_BYTES), "After percent-decoding; `bad_request`. URL parsers resolve the IDs `.` and `..`, so the SDKs and commands refuse them there"),
        ("HTTP request body", bytes(http::MAX_REQUEST_BODY_BYTES), "As encoded; not for uploads"),
        ("The same, on a route without a token", bytes(http::MAX_PUBLIC_BODY_BYTES), ""),
        ("`X-Request-Id`", bytes(http::MAX_REQUEST_ID_BYTES), "A longer one is replaced"),
        ("Message from a backend on the event feed's WebSocket", bytes(http::MAX_FEED_MESSAGE_BYTES), "A longer one closes the connection"),
    ])
}

#[rustfmt::skip]
fn administration() -> String {
    section("Tokens and administration", &[
        ("Token", bytes(protocol::MAX_TOKEN_BYTES), "`unauthorized` over HTTP"),
        ("Claims `sub` and `device`", bytes(store::MAX_ID_BYTES), "`unauthorized`"),
        ("Names revoked with `roost revoke` in 31 days", count(service::MAX_REVOKED_NAMES), "`--user-tokens` empties the list"),
        ("`ttl_s` of `POST /v1/tokens`", days(MAX_TOKEN_TTL_S), "`bad_request`"),
        ("Erasure deadline", days(roost_storage::retention::erasure::MAX_DEADLINE_MS / 1_000), "At least 10 minutes; `bad_request`"),
        ("`url` of a webhook or the filter", bytes(roost_storage::webhooks::MAX_URL_BYTES), ""),
        ("Name of a push sender or WeChat account", bytes(service::MAX_OUTLET_NAME_BYTES), "Letters, digits, `-` and `_`; `bad_request`"),
        ("`key` or `service_account` of a push sender", bytes(store::MAX_METADATA_BYTES), ""),
        ("Its other texts, and its `url`", bytes(service::MAX_PUSH_TEXT_BYTES), ""),
        ("Its `hosts`", count(service::MAX_PUSH_HOSTS), ""),
        ("`kinds` of a webhook", count(roost_storage::webhooks::MAX_WEBHOOK_KINDS), ""),
        ("`timeout_ms` of the filter", number(service::MAX_FILTER_TIMEOUT_MS), "`bad_request`"),
        ("`to` of the backup schedule", bytes(service::MAX_BACKUP_DESTINATION_BYTES), "No control characters"),
        ("`paused` of the backup schedule", bytes(service::MAX_PAUSE_REASON_BYTES), ""),
        ("Host of a node's address", bytes(config::MAX_HOST_BYTES), "Also in settings; `bad_request`"),
    ])
}

#[rustfmt::skip]
fn responses() -> String {
    section("Responses of other services", &[
        ("Response of the filter or a bot", bytes(service::MAX_RECEIVER_RESPONSE_BYTES), "A filter's call fails; a bot's response is dropped. Those of other webhooks and of the OTLP collector are not read"),
        ("The filter's reason for a refusal", bytes(service::MAX_FILTER_REASON_BYTES), "A longer one is cut, and ends with `…`"),
        ("Replies in a bot's response", count(roost_storage::bots::MAX_ANSWERS), "Further ones are dropped. Each has the limits of a message"),
        ("Response of a push service or of WeChat's API", bytes(service::MAX_VENDOR_RESPONSE_BYTES), "Only the status of a longer one counts"),
        ("WeChat callback", bytes(service::MAX_WECHAT_CALLBACK_BYTES), "413"),
        ("Text of one reply through WeChat", bytes(service::MAX_WECHAT_REPLY_BYTES), "It is split"),
        ("Media from WeChat", bytes(service::MAX_WECHAT_MEDIA_BYTES), "The message is stored without it"),
        ("JWKS from a URL", bytes(service::MAX_JWKS_BYTES), "The fetch fails, and the previous keys stay in use"),
        ("Keys in a JWKS", count(MAX_KEYS), "Further ones are ignored"),
        ("Response of an ACME server", bytes(service::MAX_ACME_RESPONSE_BYTES), "The attempt fails"),
        ("Certificate chain from ACME", bytes(roost_acme::MAX_CHAIN_BYTES), "In DER; the attempt fails"),
        ("Response of a bucket, except a download", bytes(backups::MAX_BUCKET_RESPONSE_BYTES), "The backup or command fails"),
        ("Pages of a bucket's listing", count(backups::MAX_LISTING_PAGES), "The backup or command fails"),
    ])
}

#[rustfmt::skip]
fn files() -> String {
    let secrets = format!("A shared secret has at least {MIN_SECRET_BYTES} bytes");
    let rows = section("Files and the command line", &[
        ("File of settings, keys, secrets, certificates or a JWKS", bytes(config::MAX_FILE_BYTES), "Also the TOML files in a data directory"),
        ("Token keys of a node, including the cluster's", count(MAX_KEYS), &secrets),
        ("Key directory in a backup", bytes(backups::MAX_SAVED_KEYS_BYTES), ""),
        ("Standard input of `roost send`", bytes(roost_storage::messages::MAX_BODY_BYTES), ""),
        ("Trace for `roost replay`", bytes(tools::MAX_TRACE_BYTES), "Uncompressed, as UTF-8"),
        ("Line of a trace", bytes(tools::MAX_TRACE_LINE_BYTES), ""),
        ("Line of an import", bytes(tools::MAX_IMPORT_LINE_BYTES), ""),
        ("Reactions to an imported message", count(roost_storage::imports::MAX_STEP_REACTIONS), "Counting each user's"),
        ("File in a Slack export", bytes(tools::MAX_SLACK_FILE_BYTES), "Uncompressed"),
        ("Response of a node to a command; line of an export", bytes(tools::MAX_RESPONSE_BYTES), ""),
    ]);
    format!("{rows}\n\nPast these limits, the command fails. Backups and exports are streamed, so only the disk limits their size.")
}

#[rustfmt::skip]
fn clients() -> String {
    section("Clients", &[
        ("Frame that the Rust client reads", bytes(protocol::MAX_FRAME_BYTES), "A longer one closes the connection"),
        ("Frame that the Python SDK reads", sdk_bytes("python/src/roost_im/connection.py", "MAX_FRAME_BYTES"), "A longer one closes the connection"),
        ("HTTP response that the Python SDK reads, except an export", sdk_bytes("python/src/roost_im/http.py", "MAX_RESPONSE_BYTES"), "`TooLarge`"),
    ])
}

#[rustfmt::skip]
fn quotations() -> String {
    let rows = section("Errors and logs", &[
        ("Excerpt of a value in an error message", bytes(config::MAX_EXCERPT_BYTES), ""),
        ("Error text of another service, such as `last_error`", bytes(config::MAX_REMOTE_ERROR_BYTES), ""),
        ("Error message of a node or a command", bytes(config::MAX_ERROR_BYTES), ""),
        ("Message and fields of a log line in the text format", bytes(config::MAX_LOG_TEXT_BYTES), ""),
    ]);
    format!(
        "{rows}\n\nLonger text is shortened, and `…` marks the gap. Logs and commands escape control characters and those that \
         override the\ndirection of text, so a user's text cannot add a line or control a terminal."
    )
}

#[test]
fn limits_reference_page_is_current() {
    let sections = [
        fields,
        totals,
        attachments,
        applications,
        searches,
        transports,
        administration,
        responses,
        files,
        clients,
        quotations,
    ];
    let mut blocks = vec![INTRODUCTION.to_owned()];
    blocks.extend(sections.map(|section| section()));
    check("limits", &blocks);
}

#[test]
fn the_reference_page_states_every_declared_limit() {
    let rendered = include_str!("limits.rs");
    for (module, folder) in [
        ("protocol", "protocol/src/wire"),
        ("config", "src/config/src"),
        ("backups", "src/backups/src"),
        ("service", "src/service/src"),
        ("http", "src/edge/src"),
        ("tools", "src/tools/src"),
    ] {
        let source =
            std::fs::read_to_string(root().join(folder).join("limits.rs")).expect("it exists");
        for rest in source.lines().filter_map(|line| line.strip_prefix("pub const MAX_")) {
            let name = format!("{module}::MAX_{}", rest.split(':').next().unwrap_or_default());
            assert!(rendered.contains(&name), "{name} needs a row");
        }
    }
}
