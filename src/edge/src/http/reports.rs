//! Routes for moderating user reports.

use roost_api::reports::{REPORT_PATH, REPORTS_PATH};
use roost_config::auth::Scope;

use super::audit::Audit;
use super::bind::bind;
use super::route::{Route, delete, get, group};

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(REPORTS_PATH, "listReports", bind!(reports(&by, query)))
            .compressed()
            .scope(Scope::Reports)
            .audit(Audit::PerPath)
            .summary("Read a page of the open reports")
            .details("Users make them with `report`. The feed has a `report` event for each.")
            .ok(200, "The page"),
        get(REPORT_PATH, "getReport", bind!(report(&by, path, query)))
            .scope(Scope::Reports)
            .audit(Audit::PerRoute)
            .summary("Read an open report")
            .ok(200, "The report")
            .errors(&[404]),
        delete(REPORT_PATH, "closeReport", bind!(close_report(&by, path)))
            .scope(Scope::Reports)
            .summary("Close a report")
            .details("It is deleted, with its copy of the message. The message itself stays.")
            .ok(200, "It is closed")
            .errors(&[404, 429]),
    ];
    group("reports", routes)
}
