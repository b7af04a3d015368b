//! Parsers for setting values: sizes, peers, engines, addresses. The same text works as a flag, as a variable and in the
//! file.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::str::FromStr;

use ipnet::IpNet;
use roost_storage::engine::EngineKind;
use serde::{Deserialize, Deserializer};

/// A value without the spaces around it, and without the quotes that `.env` files leave.
pub(crate) fn plain(text: &str) -> &str {
    let text = text.trim();
    let unquoted = |quote| text.strip_prefix(quote)?.strip_suffix(quote).map(str::trim);
    unquoted('"').or_else(|| unquoted('\'')).unwrap_or(text)
}

/// Parses a value after trimming spaces and quotes.
pub(crate) fn plainly<T: FromStr>(text: &str) -> Result<T, T::Err> {
    plain(text).parse()
}

/// An address of this machine. `localhost` means 127.0.0.1, and `[::]` all addresses, also on a machine without IPv6.
pub(crate) fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let text = plain(text);
    let local = text.rsplit_once(':').filter(|(host, _)| host.eq_ignore_ascii_case("localhost"));
    let address = match local {
        Some((_, port)) => port.parse().ok().map(|port| (Ipv4Addr::LOCALHOST, port).into()),
        None => text.parse().ok(),
    };
    let lacks_ipv6 = || UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_err();
    let address =
        address.map(|it: SocketAddr| match it.ip() == Ipv6Addr::UNSPECIFIED && lacks_ipv6() {
            true => (Ipv4Addr::UNSPECIFIED, it.port()).into(),
            false => it,
        });
    address.ok_or_else(|| {
        format!(
            "{text:?} is not an IP address with a port; write 127.0.0.1:7070, or 0.0.0.0:7070 \
             for all addresses of this machine"
        )
    })
}

/// [`listen_address`] in the file; an empty value counts as unset.
pub(crate) fn listen_in_file<'de, D: Deserializer<'de>>(
    file: D,
) -> Result<Option<SocketAddr>, D::Error> {
    let text = String::deserialize(file)?;
    let set = Some(text).filter(|text| !plain(text).is_empty());
    set.map(|text| listen_address(&text)).transpose().map_err(serde::de::Error::custom)
}

/// A network, or a single address.
pub(crate) fn network(text: &str) -> Result<IpNet, String> {
    let one = || text.parse::<IpAddr>().map(IpNet::from).ok();
    let network = text.parse().ok().or_else(one);
    network.ok_or_else(|| format!("{text:?} is not a network; write 10.0.0.0/8"))
}

/// The host in `host:port`, `[v6]:port` too; `None` for anything else.
pub fn host_of(address: &str) -> Option<&str> {
    let (host, port) = address.rsplit_once(':')?;
    port.parse::<u16>().ok()?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let is_forbidden = |character: char| character.is_whitespace() || "/=,\"'".contains(character);
    ((1..=crate::limits::MAX_HOST_BYTES).contains(&host.len()) && !host.contains(is_forbidden))
        .then_some(host)
}

/// Whether an address, with or without a port, refers only to the local machine.
pub fn is_local(address: &str) -> bool {
    let host = host_of(address).unwrap_or(address);
    let ip = host.trim_matches(['[', ']']).parse();
    host.eq_ignore_ascii_case("localhost")
        || ip.is_ok_and(|ip: std::net::IpAddr| ip.is_loopback() || ip.is_unspecified())
}

/// Nodes with their peer addresses: `1=host:port,2=host:port`, in a file also a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peers(pub BTreeMap<u64, String>);

impl FromStr for Peers {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut peers = BTreeMap::new();
        for entry in plain(text).split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let (id, address) =
                entry.split_once('=').ok_or_else(|| format!("{entry:?} is not ID=HOST:PORT"))?;
            insert_peer(&mut peers, id, address)?;
        }
        Ok(Self(peers))
    }
}

fn insert_peer(peers: &mut BTreeMap<u64, String>, id: &str, address: &str) -> Result<(), String> {
    let number = id.trim().parse::<u64>().ok().filter(|id| *id > 0);
    let number = number.ok_or_else(|| format!("{id:?} is not a node ID"))?;
    let address = plain(address);
    host_of(address).ok_or_else(|| format!("{address:?} is not HOST:PORT"))?;
    if peers.insert(number, address.to_owned()).is_some() {
        return Err(format!("node {number} is listed twice"));
    }
    Ok(())
}

impl<'de> Deserialize<'de> for Peers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Form {
            Text(String),
            Table(BTreeMap<String, String>),
        }
        let parsed = match Form::deserialize(deserializer)? {
            Form::Text(text) => text.parse(),
            Form::Table(table) => {
                let mut peers = BTreeMap::new();
                let inserted =
                    table.iter().try_for_each(|(id, address)| insert_peer(&mut peers, id, address));
                inserted.map(|()| Self(peers))
            }
        };
        parsed.map_err(serde::de::Error::custom)
    }
}

/// From where HTTP and WebSocket may come without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlainHttp {
    /// From everywhere.
    Anywhere,
    /// From this machine alone, as a proxy's does.
    Loopback,
}

impl FromStr for PlainHttp {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match plain(text).to_lowercase().as_str() {
            "anywhere" => Ok(Self::Anywhere),
            "loopback" => Ok(Self::Loopback),
            other => Err(format!("{other:?} is neither anywhere nor loopback")),
        }
    }
}

impl<'de> Deserialize<'de> for PlainHttp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// How log lines are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// For programs: one object a line.
    Json,
}

impl FromStr for LogFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match plain(text).to_lowercase().as_str() {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            other => Err(format!("{other:?} is neither text nor json")),
        }
    }
}

impl<'de> Deserialize<'de> for LogFormat {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// A certificate and its key in PEM, which may be one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate, and those that lead to its authority.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// The engine's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Engine(pub EngineKind);

impl FromStr for Engine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match plain(text).to_lowercase().as_str() {
            "sled" => Ok(Self(EngineKind::Sled)),
            "fjall" => Ok(Self(EngineKind::Fjall)),
            other => Err(format!("{other:?} is not an engine; use sled or fjall")),
        }
    }
}

impl<'de> Deserialize<'de> for Engine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// A number of bytes: `1048576`, `20GB` (powers of 1,000) or `1.5GiB` (powers of 1,024).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ByteSize(pub usize);

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl FromStr for ByteSize {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = plain(text);
        let invalid = || format!("{text:?} is not a size; write 1048576, 20GB or 1.5GiB");
        let digits = text.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b'.').count();
        let (number, unit) = text.split_at(digits);
        let unit = unit.trim().to_lowercase();
        let (prefix, rest) = unit.split_at_checked(1).unwrap_or_default();
        let power = ["k", "m", "g", "t", "p"].iter().zip(1..).find(|(known, _)| **known == prefix);
        let factor: u128 = match (power, rest) {
            (None, "") if ["", "b"].contains(&unit.as_str()) && !number.contains('.') => 1,
            (Some((_, power)), "b") => 1_000_u128.pow(power),
            (Some((_, power)), "ib" | "i") => 1_024_u128.pow(power),
            (Some(_), "") if !number.is_empty() => {
                let size = format!("{number}{}", prefix.to_uppercase());
                return Err(format!("{text:?} is ambiguous: write {size}B or {size}iB"));
            }
            _ => return Err(invalid()),
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let bytes = || {
            let scaled = format!("{whole}{fraction}").parse::<u128>().ok()?.checked_mul(factor)?;
            let scale = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
            usize::try_from(scaled / scale).ok()
        };
        bytes().map(Self).ok_or_else(invalid)
    }
}

impl<'de> Deserialize<'de> for ByteSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Form {
            Number(usize),
            Text(String),
        }
        match Form::deserialize(deserializer)? {
            Form::Number(bytes) => Ok(Self(bytes)),
            Form::Text(text) => text.parse().map_err(serde::de::Error::custom),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_checked() {
        for invalid in
            ["1=a:1 2=b:1", "1=https://a:1", "a:1", "0=a:1", "1=a", "1=a:1,1=b:1", "x=a:1", "1=:5"]
        {
            assert!(invalid.parse::<Peers>().is_err(), "{invalid}");
        }
        assert_eq!("1=[::1]:5".parse::<Peers>().unwrap().0[&1], "[::1]:5");
    }

    #[test]
    fn sizes_have_decimal_and_binary_units() {
        for (text, bytes) in [
            ("64MiB", 64 << 20),
            ("17", 17),
            ("20GB", 20_000_000_000),
            ("1.5GiB", 3 << 29),
            (" 0.5 tb ", 500_000_000_000),
            ("256Mi", 256 << 20),
        ] {
            assert_eq!(text.parse(), Ok(ByteSize(bytes)), "{text}");
        }
        assert!("20G".parse::<ByteSize>().unwrap_err().contains("20GB or 20GiB"));
        let too_large = ["99999999999999999999", "99999999999999GiB"];
        for invalid in ["", "MiB", "-1", "1.5", "1.2.3GB", "1,5GB", "1é"].iter().chain(&too_large)
        {
            assert!(invalid.parse::<ByteSize>().is_err(), "{invalid}");
        }
    }
}
