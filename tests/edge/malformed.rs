//! Requests that the HTTP framework would otherwise accept, or refuse in its own format.

use serde_json::json;

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_array_is_no_body_and_a_bad_path_parameter_gets_a_json_error() {
    let node = TestNode::start().await;
    let admin = node.admin();
    for (method, path, body) in [
        ("PUT", "/v1/queues", Some(json!([1, 1]))),
        ("PUT", "/v1/policies", Some(json!([]))),
        ("DELETE", "/v1/conversations/g-0-1/messages/abc", None),
        ("GET", "/v1/users/%ff/queue", None),
    ] {
        let (status, response) = node.http(method, path, Some(&admin), body).await;
        assert_eq!((status, &response["error"]["code"]), (400, &json!("bad_request")), "{path}");
    }
    node.node.shutdown().await;
}
