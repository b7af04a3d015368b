//! Certificates' dates, as metrics. A node with neither files nor ACME exports none for HTTPS.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

use super::Gauge64;
use crate::Service;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SourceLabels {
    source: &'static str,
}

/// The gauges.
#[derive(Debug, Default)]
pub struct CertificateMetrics {
    expiry: Family<SourceLabels, Gauge64>,
    lifetime: Family<SourceLabels, Gauge64>,
    cluster_expiry: Gauge64,
}

impl CertificateMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "certificate_expiry_timestamp_seconds",
            "Expiry time of the HTTPS certificate in use, in seconds since the Unix epoch; 0 until ACME has \
             issued one",
            self.expiry.clone(),
        );
        registry.register(
            "certificate_lifetime_seconds",
            "Length of the validity period of the HTTPS certificate in use, in seconds",
            self.lifetime.clone(),
        );
        registry.register(
            "cluster_certificate_expiry_timestamp_seconds",
            "Expiry time of the cluster's CA or of this node's certificate, whichever is earlier, in seconds since the \
             Unix epoch; 0 if unknown",
            self.cluster_expiry.clone(),
        );
    }

    /// Reads the certificate that is in use now.
    pub(crate) fn refresh(&self, service: &Service) {
        self.cluster_expiry.set(service.certificates_end_ms.lock().unwrap_or(0) / 1_000);
        let validity = service.certificates.get().and_then(|served| served.validity());
        let source = match (service.options.acme_domains.is_empty(), &validity) {
            (false, _) => "acme",
            (true, Some(_)) => "file",
            (true, None) => return,
        };
        let (from_ms, until_ms) = validity.map_or((0, 0), |it| (it.from_ms, it.until_ms));
        let labels = SourceLabels { source };
        self.expiry.get_or_create(&labels).set(until_ms / 1_000);
        self.lifetime.get_or_create(&labels).set(until_ms.saturating_sub(from_ms) / 1_000);
    }
}

#[cfg(test)]
impl CertificateMetrics {
    /// Gives each family a sample, so that the reference lists it.
    pub(super) fn add_samples(&self) {
        for family in [&self.expiry, &self.lifetime] {
            family.get_or_create(&SourceLabels { source: "" }).set(0);
        }
    }
}
