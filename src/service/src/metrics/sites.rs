//! A hub's sites, or a site's own link, as metrics. A cluster without sites has no sample.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use roost_api::sites::{SiteState, Sites};

use super::Gauge64;
use super::register::metrics;
use crate::Service;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    site: String,
}

metrics! {
    /// The gauges.
    pub(crate) struct SiteMetrics {
        up: Family<Labels, Gauge64> = "site_link_up",
            "1 while this node has contact on the site's link; other nodes than the one that makes or answers the calls report 0";
        contact_ms: Family<Labels, Gauge64> = "site_last_contact_time_ms",
            "Time of the last contact on the site's link that this node knows of, in milliseconds since the Unix epoch";
        unsent: Family<Labels, Gauge64> = "site_unsent_writes",
            "Writes of the site that the hub has not confirmed; a hub knows them as of the last contact";
        unsent_age: Family<Labels, Gauge<f64, AtomicU64>> = "site_unsent_age_seconds",
            "Age of the site's oldest unsent write, in seconds; 0 if there is none";
        behind: Family<Labels, Gauge64> = "site_behind",
            "At a hub, the events that the site has yet to pass; at a site, the copies that it waits for";
        access_pending: Family<Labels, Gauge64> = "site_access_pending",
            "1 while the site has yet to confirm a change of access, such as a suspension; reported only by a hub";
        refused: Family<Labels, Gauge64> = "site_refused_writes",
            "Writes of the site that the hub has refused; a site counts those of the last 90 days, up to 1,000";
        clock_ahead_ms: Family<Labels, Gauge> = "site_clock_ahead_ms",
            "Last measured offset of the site's clock from the hub's, in milliseconds; positive if the site is ahead; reported only by a hub";
    }
}

impl SiteMetrics {
    pub(crate) fn refresh(&self, service: &Service) {
        let sites = service.features().and_then(|features| features.sites());
        self.set(&sites.unwrap_or_default(), service.cluster.unix_ms());
    }

    /// Replaces all samples, so that a forgotten site has none.
    pub(super) fn set(&self, Sites { hub, sites }: &Sites, now_ms: u64) {
        self.up.clear();
        self.contact_ms.clear();
        self.unsent.clear();
        self.unsent_age.clear();
        self.behind.clear();
        self.access_pending.clear();
        self.refused.clear();
        self.clock_ahead_ms.clear();
        for site in sites {
            let labels = Labels { site: site.name.clone() };
            let age_ms = site.unsent_since_ms.map_or(0, |ms| now_ms.saturating_sub(ms));
            self.up.get_or_create(&labels).set(u64::from(site.state == SiteState::Up));
            self.unsent.get_or_create(&labels).set(site.unsent);
            self.unsent_age.get_or_create(&labels).set(Duration::from_millis(age_ms).as_secs_f64());
            self.behind.get_or_create(&labels).set(site.incoming);
            self.refused.get_or_create(&labels).set(site.refused);
            if let Some(contact_ms) = site.contact_ms {
                self.contact_ms.get_or_create(&labels).set(contact_ms);
            }
            if let Some(skew_ms) = site.skew_ms {
                self.clock_ahead_ms.get_or_create(&labels).set(skew_ms);
            }
            if hub.is_none() {
                self.access_pending.get_or_create(&labels).set(u64::from(site.is_access_pending));
            }
        }
    }
}
