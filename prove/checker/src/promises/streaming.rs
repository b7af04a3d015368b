//! Guarantee 2, for streamed replies: readers get the sender's text.
//!
//! *Corrupt piece*: a chunk, or the text so far, differs from what the sender had appended at that offset. *Corrupt
//! streamed text*: a streaming message does not have its start, an interrupted one has no prefix of the sender's text, or
//! a finished one does not have the text of an edit.

use std::collections::HashMap;

use crate::history::{Answer, Op, Stage};
use crate::index::views::Observation;
use crate::index::{Index, Position};
use crate::report::Report;

const GUARANTEE: u8 = 2;

/// The texts that senders streamed.
struct StreamedTexts<'a, 'h> {
    index: &'a Index<'h>,
    /// Each message's appends in the order of their first events: that event, the offset and the chunk.
    appends: HashMap<Position<'h>, Vec<(usize, usize, &'h str)>>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut texts = StreamedTexts { index, appends: HashMap::new() };
    for call in index.calls.iter().filter(|call| call.stage != Stage::Fail) {
        if let Op::Append { conversation, seq, offset, body } = call.op {
            let append = (call.begin, *offset as usize, body.as_str());
            texts.appends.entry((conversation, *seq)).or_default().push(append);
        }
    }
    for call in &index.calls {
        if let (Op::Piece { conversation, seq }, Some(Answer::Text { offset, body }), Some(event)) =
            (call.op, call.answer, call.end)
            && !texts.was_written((conversation, *seq), *offset as usize, body, event)
        {
            let describe =
                || format!("message {seq} of {conversation} never had {body:?} at {offset}");
            report.add(GUARANTEE, "corrupt piece", describe, &[call.begin, event]);
        }
    }
    for observation in index.observations() {
        texts.check_message(report, &observation);
    }
}

impl<'h> StreamedTexts<'_, 'h> {
    /// Whether the sender had written this chunk at this offset before an event.
    fn was_written(
        &self,
        position: Position<'h>,
        offset: usize,
        chunk: &str,
        event: usize,
    ) -> bool {
        let mut text = self.index.streamed_start(position).unwrap_or_default().to_owned();
        let appends = self.appends.get(&position).into_iter().flatten();
        for (_, at, appended) in appends.take_while(|(begin, ..)| *begin < event) {
            // Nodes ignore duplicate bytes and anything after a gap.
            text.extend(text.len().checked_sub(*at).and_then(|known| appended.get(known..)));
        }
        text.get(offset..).is_some_and(|rest| rest.starts_with(chunk))
            || offset == 0 && self.is_edit(position, chunk, event)
    }

    fn is_edit(&self, position: Position<'h>, body: &str, event: usize) -> bool {
        let changes = self.index.changes.messages.get(&position);
        let mut edits = changes.into_iter().flat_map(|changes| &changes.edits);
        edits.any(|edit| edit.effect.begin < event && edit.body == body)
    }

    fn check_message(&self, report: &mut Report, observation: &Observation<'h>) {
        let Observation { conversation, message, event, .. } = *observation;
        let position = (conversation, message.seq);
        let is_valid = match (self.index.streamed_start(position), message.body.text()) {
            (None, _) => !message.streaming && !message.interrupted,
            (Some(_), None) => false,
            (Some(start), Some(body)) if message.streaming => body == start,
            (Some(start), Some(body)) if message.interrupted => {
                body.starts_with(start) && self.was_written(position, 0, body, event)
            }
            (Some(_), Some(body)) => self.is_edit(position, body, event),
        };
        if !is_valid {
            let (seq, body) = (message.seq, message.body.text());
            let describe =
                || format!("message {seq} of {conversation} has {body:?} in {message:?}");
            report.add(GUARANTEE, "corrupt streamed text", describe, &[event]);
        }
    }
}
