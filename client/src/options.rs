//! Connection options: endpoint, transport, trust and identity.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use roost_protocol::{CompactString, Device, DeviceKind, Encoding, Token, build, limits};

use crate::transport::QuicSocket;

/// A node's client address: one port, TCP for WebSocket and UDP for QUIC.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// A name or an IP address, an IPv6 one without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The string is not a valid `host:port`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an endpoint must be host:port, such as 127.0.0.1:7070 or [::1]:7070")]
pub struct InvalidEndpoint;

impl FromStr for Endpoint {
    type Err = InvalidEndpoint;

    fn from_str(text: &str) -> Result<Self, InvalidEndpoint> {
        let (host, port) = text.rsplit_once(':').ok_or(InvalidEndpoint)?;
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']').ok_or(InvalidEndpoint)?,
            None if host.contains(':') => return Err(InvalidEndpoint),
            None => host,
        };
        if host.is_empty() {
            return Err(InvalidEndpoint);
        }
        Ok(Self { host: host.to_owned(), port: port.parse().map_err(|_| InvalidEndpoint)? })
    }
}

impl From<std::net::SocketAddr> for Endpoint {
    fn from(addr: std::net::SocketAddr) -> Self {
        Self { host: addr.ip().to_string(), port: addr.port() }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// How envelopes reach the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Transport {
    /// QUIC with MessagePack.
    Quic,
    /// A WebSocket with JSON text frames.
    WebSocketJson,
    /// A WebSocket with MessagePack binary frames.
    WebSocketMessagePack,
}

impl Transport {
    /// The encoding of the envelopes.
    pub fn encoding(self) -> Encoding {
        match self {
            Self::WebSocketJson => Encoding::Json,
            Self::Quic | Self::WebSocketMessagePack => Encoding::MessagePack,
        }
    }
}

/// Which certificates QUIC and `wss` accept.
#[derive(Clone)]
pub enum Trust {
    /// Certificates signed by this CA (PEM, one or more certificates).
    Authority(Arc<[u8]>),
    /// Any certificate: the connection is encrypted, but the server is not authenticated. For testing.
    Insecure,
}

/// Sentinel for the public CAs. Released callers match [`Trust`] exhaustively, so it cannot gain a variant.
const PUBLIC: &[u8] = b"the public certificate authorities";

impl Trust {
    /// The system's certificate authorities; where it has none, Mozilla's.
    ///
    /// The certificate must name the endpoint's host. Connections are always `wss`, whatever the [`Transport`], since
    /// nodes present only the cluster's certificate over QUIC.
    pub fn public() -> Self {
        Self::Authority(PUBLIC.into())
    }

    pub(crate) fn is_public(&self) -> bool {
        matches!(self, Self::Authority(pem) if **pem == *PUBLIC)
    }
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            _ if self.is_public() => "Public",
            Self::Authority(_) => "Authority",
            Self::Insecure => "Insecure",
        })
    }
}

/// The configuration of one connection.
#[derive(Debug, Clone)]
pub struct ConnectOptions {
    /// The node.
    pub endpoint: Endpoint,
    /// The transport to use.
    pub transport: Transport,
    /// The certificates to trust.
    pub trust: Trust,
    /// The name that the node's certificate must carry; every node's carries `roost`.
    pub server_name: String,
    /// The user's token.
    pub token: Token,
    /// The device to connect as.
    pub device: Device,
    /// Pushes start after this queue sequence; the device's cursor by default.
    pub after: Option<u64>,
    /// How many items the node may push ahead of the acknowledged one.
    pub window: Option<u32>,
    /// An applied index that was seen at another node.
    pub applied: Option<u64>,
    /// The resume token for `after`. Without it, a position from before a restore may go undetected.
    pub mark: Option<CompactString>,
    /// Total timeout for connecting, the handshake and `connect`.
    pub connect_timeout: Duration,
    /// Default call timeout, excluding the time spent receiving long frames.
    pub call_timeout: Duration,
    /// Time between this side's liveness probes.
    pub keep_alive: Duration,
    /// Silence after which the connection counts as dead.
    pub idle_timeout: Duration,
    /// A socket that QUIC connections share; by default each has its own.
    pub socket: Option<QuicSocket>,
}

impl ConnectOptions {
    /// QUIC to `endpoint`, as an app with the device id `device`.
    pub fn new(endpoint: Endpoint, trust: Trust, token: impl Into<Token>, device: &str) -> Self {
        Self {
            endpoint,
            transport: Transport::Quic,
            trust,
            server_name: "roost".to_owned(),
            token: token.into(),
            device: build!(Device { id: device.into(), kind: DeviceKind::App }),
            after: None,
            window: None,
            applied: None,
            mark: None,
            connect_timeout: Duration::from_millis(limits::CONNECT_TIMEOUT_MS),
            call_timeout: Duration::from_secs(30),
            keep_alive: Duration::from_millis(limits::KEEP_ALIVE_MS),
            idle_timeout: Duration::from_millis(limits::IDLE_TIMEOUT_MS),
            socket: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_read_and_written_alike() {
        for text in ["127.0.0.1:7070", "[::1]:7070", "node-1.example:1"] {
            assert_eq!(text.parse::<Endpoint>().unwrap().to_string(), text);
        }
        for text in ["", "7070", ":7070", "host", "host:", "host:70000", "::1:7070", "[::1:7070"] {
            assert_eq!(text.parse::<Endpoint>(), Err(InvalidEndpoint), "{text}");
        }
    }

    #[test]
    fn debug_output_does_not_show_the_token() {
        let endpoint = "localhost:1".parse().unwrap();
        let options = ConnectOptions::new(endpoint, Trust::Insecure, "secret", "phone");
        assert!(!format!("{options:?}").contains("secret"));
    }
}
