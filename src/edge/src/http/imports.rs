//! HTTP routes for importing and exporting chat history.

use roost_api::imports::{CONVERSATION_EXPORT_PATH, IMPORT_LOOKUP_PATH, IMPORT_PATH, IMPORTS_PATH};
use roost_config::auth::Scope;

use super::audit::Audit;
use super::bind::bind;
use super::route::{Route, delete, get, group, post};
use roost_api::imports::{PRESERVED_PATH, TAKEN_PART_PATH};

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(IMPORTS_PATH, "importHistory", bind!(import(&by, body)))
            .summary("Import users, relations and parts of conversations")
            .details("`roost import` calls this. Messages are named by their numbers in the import, from 1. Compare the returned \
                      states with what you sent: a part at another position is ignored. After an error, other entries may be stored.")
            .ok(200, "The state of each conversation afterwards")
            .errors(&[404, 429]),
        get(IMPORTS_PATH, "listImports", bind!(unfinished_imports(&by, query)))
            .summary("Read a page of the unfinished imports")
            .ok(200, "The page"),
        delete(IMPORT_PATH, "cancelImport", bind!(cancel_import(&by, &path)))
            .summary("Delete a conversation that an import still holds")
            .ok(200, "It is deleted")
            .errors(&[404, 429]),
        post(IMPORT_LOOKUP_PATH, "lookUpImport", bind!(look_up_import(&by, body))).read()
            .summary("Read what the cluster has of an import's users and conversations")
            .ok(200, "What it has"),
        get(CONVERSATION_EXPORT_PATH, "exportConversation", bind!(export_conversation(&by, &path, query)))
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a conversation's messages and members")
            .details("`roost export` calls this. Messages are named by their sequences.")
            .ok(200, "The page")
            .errors(&[404]),
        get(PRESERVED_PATH, "exportPreserved", bind!(preserved(&by, &path, query)))
            .audit(Audit::PerPath)
            .summary("Read a page of what a conversation has lost under a legal hold")
            .ok(200, "The page")
            .errors(&[404]),
        get(TAKEN_PART_PATH, "listAllConversationsOfUser", bind!(taken_part(&by, &path, query)))
            .audit(Audit::PerPath)
            .summary("Read a page of a user's present and former conversations")
            .ok(200, "The page"),
    ];
    group("imports", routes)
}
