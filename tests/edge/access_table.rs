//! Every route against every kind of caller, and every operation against every scope. One without a row fails.
//!
//! [`refusals`](crate::refusals) has the operations against the states of a user, on each transport.

use std::collections::BTreeSet;

use roost_protocol::RequestKind as Kind;
use serde_json::{Value, json};

use crate::attachments::try_upload;
use crate::bots::wait_for_newest_version;
use crate::concurrent::connect;
use crate::events::feed_cursor;
use crate::refusals;
use crate::support::eventually;
use crate::support::{DEADLINE, TestNode, code};
use crate::teams::make_guest;

/// The least rights that a route admits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Anybody,
    User,
    Backend,
    Admin,
}

/// The level, the scope, and the `operationId`s. `*` marks those that a token for one conversation may use on it.
#[rustfmt::skip]
const ROUTES: &[(Level, &str, &str)] = &[
    (Level::Anybody, "", "websocket beginSession logout downloadSignedFile webPushKey verifyWeChatUrl receiveWeChatCallback \
        postToIncomingWebhook readSignInOptions startSignIn signIn authority join hubAuthority admitSite exchangeWithSite \
        healthz readyz metrics openapi"),
    (Level::User, "", "createPhoneLink showDev killNode findPeople renewSignIn listOwnDevices inviteOwnDevice signOutOwnDevice"),
    (Level::User, "read", "listFiles* downloadFile* signFileUrls* showFileUsage"),
    (Level::User, "send", "uploadFile createUpload overrideUploadMethod cancelUpload showUpload continueUpload"),
    (Level::User, "users", "removeFile"),
    (Level::Backend, "tokens", "createToken"),
    (Level::Backend, "read", "getConversation* listMembers* readHistory* listReaders* exportConversation* search* \
        findConversations findUsers lookUpUsers readPresence readUserPresence exportUser pullQueue listConversations requestAsUser"),
    (Level::Backend, "send", "sendMessage editMessage recallMessage"),
    (Level::Backend, "feed", "listEvents*"),
    (Level::Backend, "conversations", "createConversation changeConversation deleteConversation setRetention dryRunRetention \
        addMembers removeMembers addMember removeMember setRole muteMember unmuteMember banUser unbanUser setNotifications"),
    (Level::Backend, "users", "signOut showSuspension suspendUser unsuspendUser listDevices removeDevice setPush removePush \
        setFileQuota showUserLimits setUserLimits"),
    (Level::Backend, "delete_users", "deleteUser showDeletion restoreUser"),
    (Level::Backend, "reports", "listReports getReport closeReport"),
    (Level::Backend, "wechat", "listFollowers readFollower bindFollower unbindFollower"),
    (Level::Admin, "", "createLink keepQueue unkeepQueue dryRunQueue showQueues keepQueues dryRunQueues showFileStore \
        setFileStore checkFileStore repairFileStore setSearch showSearch rebuildSearch listImports importHistory cancelImport \
        lookUpImport keepFeed endFeed listWebhooks setWebhook removeWebhook renewWebhookSecret replayWebhook listPushSenders \
        setPushSender removePushSender pausePushSender testPushSender listWeChatAccounts setWeChatAccount removeWeChatAccount \
        pauseWeChatAccount getFilter setFilter removeFilter renewFilterSecret showPolicies setPolicies showDisk setDisk \
        dryRunDisk showErasure setErasure requestErasure backup backupTransfer backupPart setBackupHold endBackupHold \
        showBackups setBackups getCluster addNode moveNode removeNode promoteNode demoteNode moveLeader checkNode getCa \
        startCaRotation cancelCaRotation finishCaRotation tokenKeys retireTokenKey revokeName revokeUserTokens revokeFileUrls \
        revokeLogoutKeys showPreset showUsage getVerdict acceptClock setSignIn readSignIn removeSignIn invitePeople \
        cancelInvitations releaseUser listInvitations readPeopleList endSession \
        setGuest endGuest listIncomingWebhooks createIncomingWebhook revokeIncomingWebhook showDefaultRetention setDefaultRetention \
        tryDefaultRetention listHolds holdUser liftUserHold holdConversation liftConversationHold exportPreserved listAllConversationsOfUser \
        listSites inviteSite addSitePeople removeSitePeople resumeSite revokeSite forgetSite joinHub listRefusedWrites"),
];

/// Whether a user can call the route with this `operationId`.
pub(crate) fn admits_users(id: &str) -> bool {
    let rows = ROUTES.iter().filter(|(level, ..)| *level <= Level::User);
    rows.flat_map(|(.., ids)| ids.split(' ')).any(|it| it.trim_end_matches('*') == id)
}

/// Each scope, with the operations that it allows in a user's name.
#[rustfmt::skip]
const OPERATIONS: &[(&str, &str)] = &[
    ("read", "pull history conversations members profiles relations conversation unread reactions partial search readers \
        browse notification quiet_hours"),
    ("send", "send read edit recall typing react signal append"),
    ("conversations", "create_conversation add_members remove_members leave change_conversation set_retention set_role \
        arrange mute ban pin join set_notifications"),
    ("users", "set_profile set_relation set_quiet_hours"),
    ("reports", "report"),
    ("tokens", ""), ("feed", ""), ("delete_users", ""), ("wechat", ""),
];

/// Every parameter of a path. No conversation, node or key has it.
const ID: &str = "9";

const GUEST: &str = "guest";

/// Whether a response says that the token lacks rights, a scope or the conversation. A handler may forbid more.
fn is_denial(status: u16, text: &str) -> bool {
    status == 403
        && (text.is_empty()
            || ["requires", "token with scopes", "token only allows"]
                .iter()
                .any(|it| text.contains(it)))
}

/// The claims of each kind of caller, and whether a route is to admit it.
fn callers(level: Level, scope: &str, is_for_one: bool) -> Vec<(Value, bool)> {
    let mut all = vec![
        (json!({}), level <= Level::User),
        (json!({ "sub": GUEST }), level <= Level::User),
        (json!({ "backend": true }), level <= Level::Backend),
        (json!({ "admin": true }), true),
        (json!({ "admin": true, "roost_scopes": [] }), false),
        (json!({ "roost_scopes": "read feed send users", "roost_conversation": ID }), is_for_one),
        (json!({ "roost_scopes": "read feed", "roost_conversation": "other" }), false),
    ];
    all.extend(OPERATIONS.iter().map(|(own, _)| (json!({ "roost_scopes": [own] }), *own == scope)));
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_admits_exactly_the_callers_of_its_row() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let file = try_upload(&node, "ann", "", vec![1]).await.1["file"]["id"].take();
    let revoked = node.mint("gone", None, true);
    node.admin_request("POST", "/v1/users/gone/sign-out", None).await;
    let expired = node.with_claims(&json!({ "sub": "root", "admin": true, "exp": 1 }));
    make_guest(&node, GUEST, &[], 3_600_000).await;
    make_guest(&node, "former-guest", &[], 500).await;
    let ended = node.token("former-guest");
    eventually("the guest's end", async || {
        node.http("GET", "/v1/files", Some(&ended), None).await.0 == 401
    })
    .await;
    let client = roost_outbound::builder().timeout(DEADLINE).build().unwrap();
    let rows = ROUTES
        .iter()
        .flat_map(|&(level, scope, ids)| ids.split(' ').map(move |id| (id, level, scope)));
    let mut unused: BTreeSet<_> = rows.collect();
    let api = node.http("GET", "/openapi.json", None, None).await.1;
    for (template, operations) in api["paths"].as_object().unwrap() {
        let own = if template.starts_with("/v1/files/") { file.as_str().unwrap() } else { ID };
        let path: Vec<_> =
            template.split('/').map(|it| if it.starts_with('{') { own } else { it }).collect();
        let query =
            if template == "/v1/search" { String::new() } else { format!("?conversation={ID}") };
        let url = format!("http://{}{}{query}", node.address(), path.join("/"));
        for (method, operation) in operations.as_object().unwrap() {
            let id = operation["operationId"].as_str().unwrap();
            let row = unused.iter().copied().find(|row| row.0.trim_end_matches('*') == id);
            let row @ (marked, level, scope) = row.unwrap_or_else(|| panic!("{id} has no row"));
            unused.remove(&row);
            let call = async |token: &str| {
                let request =
                    client.request(method.to_uppercase().parse().unwrap(), &url).bearer_auth(token);
                let request = match id {
                    "search" => request.json(&json!({ "text": "hi", "conversation": ID })),
                    "signFileUrls" => {
                        request.json(&json!({ "files": [{ "id": file, "conversation": ID }] }))
                    }
                    "requestAsUser" => request.json(&json!({ "unread": {} })),
                    _ => request,
                };
                let response = request.send().await.unwrap();
                (response.status().as_u16(), response.text().await.unwrap())
            };
            // Only a site's credential opens it.
            if id == "exchangeWithSite" {
                for token in ["", "garbage", &node.admin(), &"A".repeat(43)] {
                    assert_eq!(call(token).await.0, 401, "{id}");
                }
                continue;
            }
            for token in ["", "garbage", &expired, &revoked] {
                let (status, text) = call(token).await;
                assert_eq!(status == 401, level > Level::Anybody, "{id}: {status} {text}");
            }
            let (status, text) = call(&ended).await;
            let is_refused = status == 401 || (level > Level::User && is_denial(status, &text));
            assert_eq!(is_refused, level > Level::Anybody, "{id}: {status} {text}");
            for (mut claims, is_admitted) in callers(level, scope, marked.ends_with('*')) {
                claims.as_object_mut().unwrap().entry("sub").or_insert("caller".into());
                let (status, text) = call(&node.with_claims(&claims)).await;
                let is_admitted = is_admitted || level == Level::Anybody;
                assert!(
                    status != 401 && is_denial(status, &text) != is_admitted,
                    "{id} by {claims}: {status} {text}"
                );
            }
        }
    }
    assert!(unused.is_empty(), "rows without a route: {unused:?}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_operation_in_a_users_name_needs_its_scope() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    for &kind in Kind::ALL.iter().filter(|kind| !kind.needs_connection()) {
        let request = json!({ kind.as_str(): refusals::request(kind, ID) });
        let row =
            OPERATIONS.iter().find(|(_, names)| names.split(' ').any(|it| it == kind.as_str()));
        let (scope, _) = row.unwrap_or_else(|| panic!("{kind:?} has no row"));
        for (mut claims, is_admitted) in callers(Level::Backend, scope, false) {
            claims.as_object_mut().unwrap().entry("sub").or_insert("caller".into());
            let token = node.with_claims(&claims);
            let (status, answer) = node
                .http("POST", "/v1/users/ann/requests", Some(&token), Some(request.clone()))
                .await;
            assert_ne!(
                is_denial(status, &answer.to_string()),
                is_admitted,
                "{kind:?} by {claims}: {answer}"
            );
        }
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_for_one_conversation_reads_nothing_else() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let after = feed_cursor(&node).await;
    let mut sent = Vec::new();
    for (to, body) in [("bob", "public"), ("cat", "secret")] {
        let file = try_upload(&node, "ann", "", body.into()).await.1["file"]["id"].take();
        let send = json!({ "to": to, "client_id": to, "body": body, "files": [{ "id": file }] });
        let id = refusals::requested(&node, "ann", Kind::Send, send).await["conversation"].take();
        sent.push([id, file].map(|it| it.as_str().unwrap().to_owned()));
    }
    let ([own, own_file], [other, other_file]) = (&sent[0], &sent[1]);
    let claims =
        json!({ "sub": "ann", "roost_scopes": ["read", "feed"], "roost_conversation": own });
    let token = node.with_claims(&claims);
    for (path, expected) in [
        (format!("/v1/conversations/{own}/messages"), 200),
        (format!("/v1/events?after={after}&conversation={own}"), 200),
        (format!("/v1/files/{own_file}?conversation={own}&seq=1"), 200),
        (format!("/v1/files/{other_file}?conversation={own}&seq=1"), 404),
        (format!("/v1/files/{other_file}?conversation={other}&seq=1"), 403),
        (format!("/v1/files/{other_file}"), 403),
        (format!("/v1/events?after={after}"), 403),
        (format!("/v1/users/{own}/queue"), 403),
        ("/v1/files".to_owned(), 403),
    ] {
        let (status, answer) = node.http("GET", &path, Some(&token), None).await;
        let text = answer.to_string();
        assert!(status == expected && text.contains("public") == (status == 200), "{path}: {text}");
        assert!(!text.contains("secret"), "{path}: {text}");
    }
    assert_eq!(code(&connect(&node, &token).await), "unauthorized");
    node.node.shutdown().await;
}
