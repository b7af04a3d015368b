//! Finds people and listed conversations by any word of their name.
//!
//! The [`index`] only proposes candidates. The store decides whether the reader may see each.

pub(crate) mod circle;
mod index;

use std::collections::BinaryHeap;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_protocol::ErrorBody;
use roost_search::{NameMatch, NamePage, NameQuery};
use roost_storage::Fault;
use roost_storage::store::View;

use self::circle::Circle;
use self::index::Best;
pub(crate) use self::index::{Index, Named, Source};
use crate::directory::bad_cursor;

/// Candidates beyond a page's size, so that a few hidden ones need no second pass.
const SPARE_CANDIDATES: usize = 32;
/// The most candidates of one pass through the index.
const MAX_CANDIDATES: usize = 4_096;

type Position = NameMatch<String>;

/// The matches of one page, and the next page's cursor.
pub(crate) type Found<T> = (Vec<T>, Option<String>);

/// One page of a search.
pub(crate) struct Search {
    pub(crate) query: NameQuery,
    /// Candidates that the index lacks.
    pub(crate) further: NamePage,
    after: Option<Position>,
    limit: usize,
}

impl Search {
    pub(crate) fn new(text: &str, after: Option<&str>, limit: usize) -> Result<Self, ErrorBody> {
        let decode = |cursor: &str| {
            let (rank, text, id) =
                serde_json::from_slice(&URL_SAFE_NO_PAD.decode(cursor).ok()?).ok()?;
            Some(NameMatch { rank, text, id })
        };
        let after = after.filter(|it| !it.is_empty()).map(|it| decode(it).ok_or_else(bad_cursor));
        let (query, further) = (NameQuery::new(text), NamePage::default());
        Ok(Self { query, further, after: after.transpose()?, limit })
    }

    /// Checks candidates with `show`, the best first. If the first ones do not fill the page, `narrow` may give a circle.
    pub(crate) fn run<Id: FromStr, T>(
        mut self,
        (index, view): (&Index, &View<'_>),
        mut circle: Option<Circle>,
        narrow: impl FnOnce() -> Result<Option<Circle>, Fault>,
        show: impl Fn(Id) -> Result<Option<T>, Fault>,
    ) -> Result<Found<T>, Fault> {
        let (mut page, mut last, mut narrow) = (Vec::new(), None, Some(narrow));
        let mut count = self.limit + SPARE_CANDIDATES;
        loop {
            let candidates = self.candidates((index, view), circle.as_ref(), count)?;
            let is_last_pass = candidates.len() < count;
            self.after = candidates.last().cloned();
            for candidate in candidates {
                let Some(shown) = candidate.id.parse().map_or(Ok(None), &show)? else { continue };
                if page.len() == self.limit {
                    return Ok((page, last.map(cursor)));
                }
                page.push(shown);
                last = Some(candidate);
            }
            if is_last_pass {
                return Ok((page, None));
            }
            match narrow.take().filter(|_| circle.is_none()) {
                Some(narrow) => circle = narrow()?,
                None => count = MAX_CANDIDATES.min(8 * count),
            }
        }
    }

    fn candidates(
        &self,
        (index, view): (&Index, &View<'_>),
        circle: Option<&Circle>,
        count: usize,
    ) -> Result<Vec<Position>, Fault> {
        let admits = |id: &str| circle.map_or(Ok(true), |it| it.may_have(view, id));
        let (query, after) = (&self.query, self.after.as_ref());
        let mut best = Best { query, after, count, found: BinaryHeap::new() };
        best.add(&self.further, admits)?;
        index.visit(view, |page| best.add(page, admits))?;
        Ok(best.found.into_sorted_vec())
    }
}

/// It names only what was shown.
fn cursor(NameMatch { rank, text, id }: Position) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::json!([rank, text, id]).to_string())
}
