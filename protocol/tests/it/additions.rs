//! Tests that response fields added after a release are encoded, and ignored by its types.

use roost_protocol::reply::{ConversationShown, ConversationsPage, ServerFrame};
use roost_protocol::{
    ConversationSummary, Encoding, Framing, Joining, OkBody, OperationKind, SummaryAdditions,
    WholeAnswer,
};
use serde_json::Value;

use crate::golden::check;
use crate::newer::summary;

#[test]
fn a_summary_has_added_fields_that_released_readers_pass_over() {
    let page = ConversationsPage {
        conversations: vec![summary(), ConversationSummary { id: "g-0-9".into(), ..summary() }],
        more: true,
        next: Some("g-0-1".into()),
        applied: 9,
    };
    let one = ConversationShown { conversation: summary(), banned: vec!["eve".into()], applied: 9 };
    for (kind, ok, row) in [
        (OperationKind::Conversations, OkBody::Conversations(page), "/ok/conversations/0"),
        (OperationKind::Conversation, OkBody::Conversation(Box::new(one)), "/ok/conversation"),
    ] {
        let frame = ServerFrame::Reply { id: 3, ok: ok.clone() };
        let [json, packed] = [Encoding::Json, Encoding::MessagePack].map(|encoding| {
            let read = |bytes: &[u8]| match encoding {
                Encoding::Json => serde_json::from_slice::<Value>(bytes).unwrap(),
                Encoding::MessagePack => rmp_serde::from_slice(bytes).unwrap(),
            };
            let (mut answer, plain) =
                (WholeAnswer::from(ok.clone()), encoding.server_bytes(&frame));
            assert_eq!(Framing::Bare(encoding).whole_reply(3, &answer), plain);

            let mut additions = SummaryAdditions::default();
            (additions.mentions_only, additions.join) = (true, Some(Joining::Anyone));
            answer.additions.insert(summary().id, additions);
            let whole = Framing::Bare(encoding).whole_reply(3, &answer);
            let mut expected = read(&plain);
            expected.pointer_mut(row).unwrap()["mentions_only"] = true.into();
            expected.pointer_mut(row).unwrap()["terms"]["join"] = "anyone".into();
            assert_eq!(read(&whole), expected);
            assert_eq!(encoding.decode_server(&whole, &|_| Some(kind)), Ok(Some(frame.clone())));
            whole
        });
        check(&format!("reply_{}_open", kind.as_str()), &json, &packed);
    }
}
