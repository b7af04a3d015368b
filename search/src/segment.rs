//! A segment: an immutable tantivy index of one segment, in memory or in a folder, whose documents are sorted newest first.
//!
//! A document has a message's terms, conversation and sender in the inverted index, without positions, and its time,
//! conversation, sequence and fingerprint in columns. No text is stored.
//!
//! tantivy's `IndexWriter` is not used. It syncs some twenty times for each commit, on the log's disk, and nothing is
//! searchable before that.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::time::Instant;

use roost_storage::messages::Message;
use roost_storage::model::ConversationId;
use tantivy::columnar::{ColumnValues, StrColumn};
use tantivy::directory::{OwnedBytes, RamDirectory};
use tantivy::fastfield::{AliveBitSet, write_alive_bitset};
use tantivy::indexer::merge_filtered_segments;
use tantivy::postings::SegmentPostings;
use tantivy::schema::{FAST, Field, IndexRecordOption, Schema, TextFieldIndexing, TextOptions};
use tantivy::store::Compressor;
use tantivy::tokenizer::{Token, TokenStream, Tokenizer, TokenizerManager};
use tantivy::{
    BitSet, Directory, DocSet as _, IndexSettings, IndexSortByField, InvertedIndexReader, Order,
    SegmentReader, SingleSegmentIndexWriter, TERMINATED, TantivyDocument,
};

use crate::Error;
use crate::bits::BitVector;
use crate::terms::add_terms;
use crate::tokens::Tokens;

const TEXT: Field = Field::from_field_id(0);
const CONVERSATION: Field = Field::from_field_id(1);
const SENDER: Field = Field::from_field_id(2);
const AT_MS: Field = Field::from_field_id(3);
const SEQ: Field = Field::from_field_id(4);
const FINGERPRINT: Field = Field::from_field_id(5);

const TOKENIZER: &str = "roost";
/// tantivy sizes a new segment's table of terms by this. The table grows, and most segments stay small.
const INITIAL_BYTES: usize = 1 << 20;
/// For long messages, this many bytes weigh as much as one document.
const BYTES_PER_WEIGHT: u64 = 128;

/// The fields, in the order of their constants.
fn schema() -> Schema {
    let indexed = |tokenizer| {
        let indexing = TextFieldIndexing::default().set_tokenizer(tokenizer).set_fieldnorms(false);
        TextOptions::default()
            .set_indexing_options(indexing.set_index_option(IndexRecordOption::Basic))
    };
    let mut schema = Schema::builder();
    schema.add_text_field("text", indexed(TOKENIZER));
    schema.add_text_field("conversation", indexed("raw") | FAST);
    schema.add_text_field("sender", indexed("raw"));
    for column in ["at_ms", "seq", "fingerprint"] {
        schema.add_u64_field(column, FAST);
    }
    schema.build()
}

/// Gives tantivy the [terms](crate::terms()) of a text.
#[derive(Clone, Default)]
struct Terms {
    tokens: Tokens,
    ranges: Vec<Range<usize>>,
    next: usize,
    current: Token,
}

impl Tokenizer for Terms {
    type TokenStream<'a> = &'a mut Self;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> &'a mut Self {
        self.tokens.read(text);
        self.ranges.clear();
        add_terms(text, &mut self.tokens, &mut self.ranges);
        (self.next, self.current.position) = (0, 0);
        self
    }
}

impl TokenStream for &mut Terms {
    fn advance(&mut self) -> bool {
        let Terms { tokens, ranges, next, current } = &mut **self;
        let Some(index) = ranges.get(*next) else { return false };
        *next += 1;
        current.text.clear();
        current.text.push_str(&tokens.folded[index.clone()]);
        true
    }

    fn token(&self) -> &Token {
        &self.current
    }

    fn token_mut(&mut self) -> &mut Token {
        &mut self.current
    }
}

/// Builds a segment in memory.
pub(crate) struct Builder {
    directory: RamDirectory,
    writer: SingleSegmentIndexWriter,
}

impl Builder {
    pub(crate) fn new() -> Result<Self, Error> {
        let settings = IndexSettings {
            sort_by_field: Some(IndexSortByField { field: "at_ms".to_owned(), order: Order::Desc }),
            docstore_compression: Compressor::None,
            docstore_compress_dedicated_thread: false,
            ..IndexSettings::default()
        };
        let (tokenizers, directory) = (TokenizerManager::default(), RamDirectory::create());
        tokenizers.register(TOKENIZER, Terms::default());
        let index =
            tantivy::Index::builder().schema(schema()).settings(settings).tokenizers(tokenizers);
        let writer = index.single_segment_index_writer(directory.clone(), INITIAL_BYTES)?;
        Ok(Self { directory, writer })
    }

    pub(crate) fn add(
        &mut self,
        conversation: &ConversationId,
        message: &Message,
        texts: &[&str],
        fingerprint: u32,
    ) -> Result<(), Error> {
        let mut document = TantivyDocument::new();
        texts.iter().for_each(|text| document.add_text(TEXT, text));
        document.add_text(CONVERSATION, conversation.as_str());
        document.add_text(SENDER, message.sender.as_str());
        document.add_u64(AT_MS, message.at_ms);
        document.add_u64(SEQ, message.seq);
        document.add_u64(FINGERPRINT, fingerprint.into());
        Ok(self.writer.add_document(document)?)
    }

    pub(crate) fn memory(&self) -> usize {
        self.writer.mem_usage()
    }

    /// Ends the segment, which must have a document.
    pub(crate) fn finish(self) -> Result<Segment, Error> {
        self.writer.finalize()?;
        Segment::open(self.directory.clone(), Location::Memory(self.directory))
    }
}

/// Where a segment's files are.
pub(crate) enum Location {
    Memory(RamDirectory),
    /// In the subfolder with this number.
    Disk {
        number: u64,
        bytes: u64,
        checksum: u64,
    },
}

/// An open segment.
pub(crate) struct Segment {
    pub(crate) location: Location,
    pub(crate) documents: u32,
    pub(crate) bytes: u64,
    pub(crate) text: Arc<InvertedIndexReader>,
    pub(crate) conversations: Arc<InvertedIndexReader>,
    pub(crate) senders: Arc<InvertedIndexReader>,
    inner: tantivy::Segment,
    conversation: StrColumn,
    at_ms: Arc<dyn ColumnValues<u64>>,
    seq: Arc<dyn ColumnValues<u64>>,
    fingerprint: Arc<dyn ColumnValues<u64>>,
}

impl Segment {
    pub(crate) fn open(directory: impl Directory, location: Location) -> Result<Self, Error> {
        let inner = tantivy::Index::open(directory)?.searchable_segments()?.pop();
        let inner = inner.filter(|it| it.meta().max_doc() > 0);
        let inner = inner.ok_or_else(|| Error::index("a segment is empty"))?;
        let reader = SegmentReader::open(&inner)?;
        let columns = reader.fast_fields();
        let column = |name| columns.u64(name).map(|column| column.first_or_default_col(0));
        let conversation = columns.str("conversation")?;
        Ok(Self {
            bytes: match &location {
                Location::Memory(directory) => directory.total_mem_usage() as u64,
                Location::Disk { bytes, .. } => *bytes,
            },
            location,
            documents: reader.max_doc(),
            text: reader.inverted_index(TEXT)?,
            conversations: reader.inverted_index(CONVERSATION)?,
            senders: reader.inverted_index(SENDER)?,
            conversation: conversation.ok_or_else(|| Error::index("a column is missing"))?,
            at_ms: column("at_ms")?,
            seq: column("seq")?,
            fingerprint: column("fingerprint")?,
            inner,
        })
    }

    /// Its subfolder's number; `None` in memory.
    pub(crate) fn number(&self) -> Option<u64> {
        if let Location::Disk { number, .. } = self.location { Some(number) } else { None }
    }

    pub(crate) fn at_ms(&self, document: u32) -> u64 {
        self.at_ms.get_val(document)
    }

    pub(crate) fn seq(&self, document: u32) -> u64 {
        self.seq.get_val(document)
    }

    /// A lower bound of its sequences.
    pub(crate) fn min_seq(&self) -> u64 {
        self.seq.min_value()
    }

    pub(crate) fn fingerprint(&self, document: u32) -> u32 {
        self.fingerprint.get_val(document) as u32
    }

    /// The number by which this segment knows a document's conversation.
    pub(crate) fn conversation_number(&self, document: u32) -> u64 {
        self.conversation.ords().first(document).unwrap_or(u64::MAX)
    }

    pub(crate) fn conversation(&self, number: u64) -> Result<ConversationId, Error> {
        let mut id = String::new();
        self.conversation.ord_to_str(number, &mut id)?;
        ConversationId::new(id).map_err(|_| Error::index("a document has no conversation"))
    }

    /// The documents that were sent in this time.
    pub(crate) fn sent_in(&self, times: &RangeInclusive<u64>) -> Range<u32> {
        let partition_point = |is_past: &dyn Fn(u64) -> bool| {
            let (mut low, mut high) = (0, self.documents);
            // Mostly it is the newest one.
            let mut middle = 0;
            while low < high {
                (low, high) =
                    if is_past(self.at_ms(middle)) { (low, middle) } else { (middle + 1, high) };
                middle = low + (high - low) / 2;
            }
            low
        };
        partition_point(&|at_ms| at_ms <= *times.end())..partition_point(&|at_ms| {
            at_ms < *times.start()
        })
    }

    /// The documents of a conversation among these, deleted ones included.
    pub(crate) fn documents_of(
        &self,
        conversation: &ConversationId,
        among: Range<u32>,
    ) -> Result<impl Iterator<Item = u32> + use<>, Error> {
        let term = match among.is_empty() {
            true => None,
            false => self.conversations.terms().get(conversation.as_str())?,
        };
        let read =
            |term| self.conversations.read_postings_from_terminfo(&term, IndexRecordOption::Basic);
        let (mut postings, mut next) = (term.map(read).transpose()?, among.start);
        Ok(std::iter::from_fn(move || {
            let document = seek(postings.as_mut()?, next).filter(|it| *it < among.end)?;
            next = document + 1;
            Some(document)
        }))
    }
}

/// The first document of a list that is at least `from`. Earlier ones cannot be asked for afterwards.
pub(crate) fn seek(postings: &mut SegmentPostings, from: u32) -> Option<u32> {
    let document = if postings.doc() < from { postings.seek(from) } else { postings.doc() };
    (document != TERMINATED).then_some(document)
}

/// A segment with its deletions. A clone is cheap, and does not see later ones.
#[derive(Clone)]
pub(crate) struct Part {
    pub(crate) segment: Arc<Segment>,
    pub(crate) deleted: Arc<BitVector>,
    pub(crate) deletions: u32,
    /// The time of the oldest deletion whose text is still in this segment.
    pub(crate) stale_since: Option<Instant>,
    /// Whether it is to be purged at once, since the age of its deletions is unknown.
    pub(crate) is_overdue: bool,
}

impl Part {
    pub(crate) fn new(segment: Segment) -> Self {
        let (segment, deleted) = (Arc::new(segment), Arc::default());
        Self { segment, deleted, deletions: 0, stale_since: None, is_overdue: false }
    }

    /// Marks a document as deleted, whose text left the store at `since`.
    pub(crate) fn delete(&mut self, document: u32, since: Instant) {
        if !self.deleted.contains(document) {
            Arc::make_mut(&mut self.deleted).insert(document);
            self.deletions += 1;
            self.stale_since = Some(self.stale_since.map_or(since, |known| known.min(since)));
        }
    }

    pub(crate) fn live(&self) -> u64 {
        u64::from(self.segment.documents - self.deletions)
    }

    /// Its estimated size after a purge.
    pub(crate) fn live_bytes(&self) -> u64 {
        self.segment.bytes * self.live() / u64::from(self.segment.documents)
    }

    /// Its merge cost, in documents of ordinary length.
    pub(crate) fn weight(&self) -> u64 {
        self.live().max(self.live_bytes() / BYTES_PER_WEIGHT)
    }
}

/// Writes the live documents of these parts, of which there must be some, as one segment. It has no term that only
/// deleted documents had.
pub(crate) fn merge(parts: &[Part], into: impl Directory) -> Result<(), Error> {
    let (mut segments, mut filters) = (Vec::new(), Vec::new());
    for part in parts.iter().filter(|part| part.live() > 0) {
        segments.push(part.segment.inner.clone());
        filters.push((part.deletions > 0).then(|| live_documents(part)).transpose()?);
    }
    let first = segments.first().ok_or_else(|| Error::index("there is nothing to merge"))?;
    merge_filtered_segments(&segments, first.index().settings().clone(), filters, into)?;
    Ok(())
}

fn live_documents(part: &Part) -> Result<AliveBitSet, Error> {
    let (mut live, mut bytes) =
        (BitSet::with_max_value_and_full(part.segment.documents), Vec::new());
    part.deleted.iter().for_each(|document| live.remove(document));
    write_alive_bitset(&live, &mut bytes)?;
    Ok(AliveBitSet::open(OwnedBytes::new(bytes)))
}

/// [`merge`] into memory.
pub(crate) fn merge_in_memory(parts: &[Part]) -> Result<Segment, Error> {
    let directory = RamDirectory::create();
    merge(parts, directory.clone())?;
    Segment::open(directory.clone(), Location::Memory(directory))
}
