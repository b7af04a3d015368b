//! WebSocket over TLS.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use crate::error::ClientError;
use crate::options::{ConnectOptions, Trust};
use crate::tls;

/// How a WebSocket is encrypted. With [`Transport::Quic`](crate::Transport::Quic) it is the fallback; a client never falls
/// back to a plain one.
///
/// The default reaches the node itself, with the port, trust and server name of QUIC.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Wss {
    /// Which certificates are accepted, if not the same as for QUIC. They must name the endpoint's host then.
    pub trust: Option<Trust>,
    /// Another name that the certificate must have.
    pub server_name: Option<String>,
    /// The TCP port, if it is not the endpoint's.
    pub port: Option<u16>,
    /// How long QUIC is tried alone.
    pub fallback_after: Duration,
}

impl Default for Wss {
    fn default() -> Self {
        Self {
            trust: None,
            server_name: None,
            port: None,
            fallback_after: Duration::from_millis(250),
        }
    }
}

/// The parameters of one TLS handshake.
pub(crate) struct TlsParameters {
    pub(crate) connector: TlsConnector,
    pub(crate) name: ServerName<'static>,
}

impl Wss {
    pub(crate) fn tls_parameters(
        &self,
        options: &ConnectOptions,
    ) -> Result<TlsParameters, ClientError> {
        let uses_cluster_ca = self.trust.is_none() && !options.trust.is_public();
        let default_name =
            if uses_cluster_ca { &options.server_name } else { &options.endpoint.host };
        let name = ServerName::try_from(self.server_name.as_ref().unwrap_or(default_name).clone())
            .map_err(|error| ClientError::Invalid(format!("server name: {error}")))?;
        let config = tls::wss_config(self.trust.as_ref().unwrap_or(&options.trust))?;
        Ok(TlsParameters { connector: Arc::new(config).into(), name })
    }
}
