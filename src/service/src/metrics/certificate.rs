//! Certificates' dates, as metrics. A node with neither files nor ACME exports none for HTTPS.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;

use super::Gauge64;
use super::register::metrics;
use crate::Service;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SourceLabels {
    source: &'static str,
}

metrics! {
    /// The gauges.
    pub struct CertificateMetrics {
        expiry: Family<SourceLabels, Gauge64> = "certificate_expiry_timestamp_seconds",
            "Expiry time of the HTTPS certificate in use, in seconds since the Unix epoch; 0 until ACME has issued one";
        lifetime: Family<SourceLabels, Gauge64> = "certificate_lifetime_seconds",
            "Length of the validity period of the HTTPS certificate in use, in seconds";
        cluster_expiry: Gauge64 = "cluster_certificate_expiry_timestamp_seconds",
            "Expiry time of the cluster's CA or of this node's certificate, whichever is earlier, in seconds since the Unix epoch; 0 if unknown";
    }
}

impl CertificateMetrics {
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
