//! Routes that list and delete uploaded files, and manage quotas.

use roost_api::files::{FILE_PATH, FILE_QUOTA_PATH, FILE_USAGE_PATH, FILES_PATH};
use roost_config::auth::Scope;

use crate::http::audit::Audit;
use crate::http::bind::bind;
use crate::http::route::{Route, delete, get, put};

pub(super) fn routes() -> Vec<Route> {
    vec![
        get(FILES_PATH, "listFiles", bind!(list_files(&by, query)))
            .compressed()
            .filtered_scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a user's or a conversation's files")
            .ok(200, "The page")
            .errors(&[403, 404]),
        delete(FILE_PATH, "removeFile", bind!(remove_file(&by, &path, query)))
            .scope(Scope::Users)
            .summary("Remove a file everywhere, as its uploader or a backend")
            .details("Messages keep its name, but no copy of it can be read.")
            .ok(200, "It is deleted, and its quota is free")
            .errors(&[403, 404, 429]),
        get(FILE_USAGE_PATH, "showFileUsage", bind!(file_usage(&by, query)))
            .scope(Scope::Read)
            .summary("Read what a user's files take, and the quota")
            .details("A backend that names no `user` gets the sum of all files.")
            .ok(200, "The usage")
            .errors(&[403]),
        put(FILE_QUOTA_PATH, "setFileQuota", bind!(set_file_quota(&by, &path, body)))
            .scope(Scope::Users)
            .summary("Set one user's quota for files")
            .details("A quota below the usage refuses new uploads, and deletes nothing.")
            .ok(200, "The user's usage")
            .errors(&[404, 429]),
    ]
}
