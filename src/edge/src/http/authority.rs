//! Routes for rotating the cluster's certificate authority, and for managing token signing keys.

use roost_api::authority::{
    CA_PATH, CA_ROTATION_FINISH_PATH, CA_ROTATION_PATH, TOKEN_KEY_PATH, TOKEN_KEYS_PATH,
};

use super::bind::bind;
use super::route::{Route, delete, get, group, post};

pub(super) fn routes() -> Vec<Route> {
    let cluster = vec![
        get(CA_PATH, "getCa", bind!(ca(&by)))
            .summary("Read the cluster's CA, and the progress of its rotation")
            .ok(200, "The CA and its rotation"),
        post(CA_ROTATION_PATH, "startCaRotation", bind!(start_ca_rotation(&by)))
            .summary("Create a new CA, and make all nodes trust it beside the old one")
            .details("Does nothing if a rotation is in progress. All nodes must run a version that can rotate.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
        delete(CA_ROTATION_PATH, "cancelCaRotation", bind!(cancel_ca_rotation(&by)))
            .summary("Drop the new CA")
            .details("Refused once nodes are switching to it.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
        post(CA_ROTATION_FINISH_PATH, "finishCaRotation", bind!(finish_ca_rotation(&by)))
            .summary("Switch all nodes to the new CA, and stop trusting the old one")
            .details("Responds at once. The rotation is over when `rotation` is `null`; it waits for every node. Clients that pin \
                 only the old CA cannot connect afterwards.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
    ];
    let tokens = vec![
        get(TOKEN_KEYS_PATH, "tokenKeys", bind!(token_keys(&by)))
            .summary("List the keys with which nodes sign tokens")
            .ok(200, "All keys, including retired ones"),
        delete(TOKEN_KEY_PATH, "retireTokenKey", bind!(retire_token_key(&by, path)))
            .summary("Permanently refuse the tokens of a key")
            .details("If it is the last one, this node first makes a new key.")
            .ok(200, "It is retired")
            .errors(&[404]),
    ];
    [group("cluster", cluster), group("tokens", tokens)].into_iter().flatten().collect()
}
