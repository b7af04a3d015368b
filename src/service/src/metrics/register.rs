//! Declares a metric once: its field, its name and its help text. Metrics are exported in the order of declaration.

use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Metric;

/// Declares a struct of metrics that start at zero, and its method `register`. A row is one of:
///
/// - `field: Type = "name", "help";` for a metric;
/// - `field: Type = group;` for another such struct;
/// - `field: Type;` for what is not exported.
macro_rules! metrics {
    ($(#[$doc:meta])* $vis:vis struct $group:ident {
        $($(#[$field_doc:meta])* $field_vis:vis $field:ident: $type:ty $(= $($export:tt),+)?;)*
    }) => {
        $(#[$doc])*
        #[derive(Debug, Default)]
        $vis struct $group { $($(#[$field_doc])* $field_vis $field: $type,)* }

        impl $group {
            pub(in crate::metrics) fn register(&self, registry: &mut prometheus_client::registry::Registry) {
                $($(metrics!(@register registry, self.$field, $($export),+);)?)*
            }
        }
    };
    (@register $registry:ident, $field:expr, group) => {
        $field.register($registry)
    };
    (@register $registry:ident, $field:expr, $name:literal, $help:literal) => {
        $registry.register($name, $help, crate::metrics::register::Exported::handle(&$field))
    };
}
pub(super) use metrics;

/// A field that is, or contains, one metric.
pub(super) trait Exported {
    /// A handle that shares the metric's values, for the registry.
    fn handle(&self) -> impl Metric;
}

impl<M: Metric + Clone> Exported for M {
    fn handle(&self) -> impl Metric {
        self.clone()
    }
}

/// A histogram of seconds. Its 14 buckets double, starting at `FIRST_US` microseconds.
#[derive(Debug)]
pub(super) struct Durations<const FIRST_US: u32>(pub(super) Histogram);

impl<const FIRST_US: u32> Default for Durations<FIRST_US> {
    fn default() -> Self {
        Self(Histogram::new(exponential_buckets(f64::from(FIRST_US) / 1e6, 2.0, 14)))
    }
}

impl<const FIRST_US: u32> Exported for Durations<FIRST_US> {
    fn handle(&self) -> impl Metric {
        self.0.clone()
    }
}
