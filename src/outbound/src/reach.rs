//! Restricts the addresses of outbound requests, against server-side request forgery (SSRF).

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, LazyLock};

use ipnet::IpNet;
use rand::seq::SliceRandom as _;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// Networks that are not reachable from the internet, or lead into an IPv4 one.
const NOT_PUBLIC: [&str; 16] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
    "2001::/23",
    "2001:db8::/32",
    "2002::/16",
];

/// Whether an address is publicly routable.
pub(crate) fn is_public(ip: IpAddr) -> bool {
    static NETWORKS: LazyLock<Vec<IpNet>> =
        LazyLock::new(|| NOT_PUBLIC.iter().filter_map(|net| net.parse().ok()).collect());
    let ip = match ip.to_canonical() {
        // NAT64.
        IpAddr::V6(ip) if ip.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0] => {
            Ipv4Addr::from_bits(ip.to_bits() as u32).into()
        }
        IpAddr::V6(ip) if ip.segments()[0] >> 13 != 1 => return false,
        ip => ip,
    };
    !NETWORKS.iter().any(|net| net.contains(&ip))
}

/// The addresses that requests may go to.
#[derive(Debug, Clone)]
pub enum Reach {
    /// Any address, for destinations in the node's own settings.
    Any,
    /// Those in these networks, or in any if there are none. Never link-local ones, where clouds keep credentials.
    Within(Arc<[IpNet]>),
    /// Public addresses only.
    Public,
    /// Addresses that either `Public` or `Within` allows.
    PublicOr(Arc<[IpNet]>),
}

impl Reach {
    pub(crate) fn includes(&self, ip: IpAddr) -> bool {
        let ip = ip.to_canonical();
        let is_special = match ip {
            IpAddr::V4(ip) => ip.is_link_local() || ip.is_broadcast(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        };
        let is_in = |networks: &[IpNet]| {
            !(is_special || ip.is_multicast() || ip.is_unspecified())
                && (networks.is_empty() || networks.iter().any(|net| net.contains(&ip)))
        };
        match self {
            Self::Any => true,
            Self::Within(networks) => is_in(networks),
            Self::Public => is_public(ip),
            Self::PublicOr(networks) => is_in(networks) || is_public(ip),
        }
    }

    /// Checks a URL's scheme and literal IP address. Host names are checked when they are resolved.
    ///
    /// # Errors
    /// Why it may not be called.
    pub fn check(&self, url: &Url) -> Result<(), &'static str> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err("the URL must begin with http:// or https://");
        }
        let is_allowed = host(url).parse().ok().is_none_or(|ip| self.includes(ip));
        is_allowed.then_some(()).ok_or("this address is not allowed; see `webhook_networks`")
    }
}

pub(crate) fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

/// Filters a name's addresses, so the one that is checked is the one that is connected to.
pub(crate) struct Resolver {
    pub(crate) reach: Reach,
    /// The proxy, which is exempt from the filter.
    pub(crate) proxy: Option<Url>,
    pub(crate) is_shuffled: bool,
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let is_proxy = self.proxy.as_ref().is_some_and(|url| host(url) == name.as_str());
        let reach = if is_proxy { Reach::Any } else { self.reach.clone() };
        let is_shuffled = self.is_shuffled;
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let mut allowed: Vec<_> = found.filter(|it| reach.includes(it.ip())).collect();
            if is_shuffled {
                allowed.shuffle(&mut rand::rng());
            }
            let refusal = match reach {
                _ if !allowed.is_empty() => return Ok(Box::new(allowed.into_iter()) as Addrs),
                Reach::Within(_) => {
                    "none of the host's addresses is allowed; see `webhook_networks`"
                }
                _ => "the host has only private addresses that are not allowed",
            };
            Err(crate::Error::NotAllowed(refusal).into())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_the_internet_are_public() {
        assert!(NOT_PUBLIC.iter().all(|net| net.parse::<IpNet>().is_ok()));
        for ip in ["17.188.143.1", "2a00:1450:4001::1", "::ffff:17.0.0.1", "64:ff9b::1100:1"] {
            assert!(is_public(ip.parse().unwrap()), "{ip}");
        }
        let others = "127.0.0.1 10.1.2.3 172.31.0.1 100.100.100.200 169.254.169.254 0.0.0.0 255.255.255.255 ::1 :: \
                      fd00::1 fe80::1 ff02::1 ::ffff:10.0.0.1 64:ff9b::7f00:1 2002:7f00:1::";
        for ip in others.split(' ') {
            assert!(!is_public(ip.parse().unwrap()), "{ip}");
        }
    }

    #[test]
    fn link_local_addresses_are_never_called_and_others_by_the_settings() {
        let all = Reach::Within([].into());
        for ip in ["127.0.0.1", "10.1.2.3", "93.184.216.34", "::1"] {
            assert!(all.includes(ip.parse().unwrap()), "{ip}");
        }
        for ip in ["169.254.169.254", "::ffff:169.254.169.254", "fe80::1", "0.0.0.0", "224.0.0.1"] {
            assert!(!all.includes(ip.parse().unwrap()), "{ip}");
        }
        let some = Reach::Within(["10.0.0.0/8".parse().unwrap()].into());
        assert!(
            some.includes("10.1.2.3".parse().unwrap())
                && !some.includes("127.0.0.1".parse().unwrap())
        );
        assert!(
            !Reach::Within(["0.0.0.0/0".parse().unwrap()].into())
                .includes("169.254.1.1".parse().unwrap())
        );
    }

    #[test]
    fn an_address_that_may_not_be_called_is_refused_before_it_is() {
        let all = Reach::Within([].into());
        assert_eq!(all.check(&"https://shop.example/hook".parse().unwrap()), Ok(()));
        for url in ["ftp://a/b", "hook", "http://169.254.169.254/latest", "http://[fe80::1]/"] {
            assert!(!url.parse().is_ok_and(|url| all.check(&url).is_ok()), "{url}");
        }
    }
}
