//! Routes that configure, check and repair the S3 bucket for uploaded files.

use roost_api::file_store::{FILE_STORE_CHECK_PATH, FILE_STORE_PATH, FILE_STORE_REPAIR_PATH};

use crate::http::bind::bind;
use crate::http::route::{Route, get, post, put};

pub(super) fn routes() -> Vec<Route> {
    vec![
        get(FILE_STORE_PATH, "showFileStore", bind!(file_store(&by)))
            .summary("Read where files are stored")
            .ok(200, "The setting and the totals"),
        put(FILE_STORE_PATH, "setFileStore", bind!(set_file_store(&by, body)))
            .summary("Move files to a bucket, or bring them back")
            .details("Every node tests a named bucket first. If one cannot use it, 400 names the node and the cause.")
            .ok(200, "The new setting"),
        get(FILE_STORE_CHECK_PATH, "checkFileStore", bind!(check_file_store(&by, query)))
            .summary("Compare a page of the bucket with the cluster's state")
            .ok(200, "What differs"),
        post(FILE_STORE_REPAIR_PATH, "repairFileStore", bind!(backups.repair_file_store(&by, body)))
            .summary("Put a page of the bucket's lost objects back from backups")
            .ok(200, "What was repaired"),
    ]
}
