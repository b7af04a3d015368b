//! A conversation's read positions, in a tree that is ordered by user ID.
//!
//! The root has branches, a branch has leaves, and a leaf has members. Each branch and leaf can count its readers and
//! non-readers of any message by binary search. So a total takes one step for each branch (49 for 100,000 members), and a
//! page enters only the leaves that add to it.

use crate::model::UserId;

/// Members of a new leaf, and leaves of a new branch. A node splits at twice as many.
const LEAF_MEMBERS: usize = 64;
const BRANCH_LEAVES: usize = 32;

/// A member has read the messages in `joined + 1..=read`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    /// The newest message when the member joined; at most `read`.
    pub(super) joined: u64,
    pub(super) read: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Read,
    Unread,
}

impl Position {
    /// `None` if the member joined after this message.
    pub(super) fn status(self, seq: u64) -> Option<Status> {
        (self.joined < seq).then_some(if self.read < seq { Status::Unread } else { Status::Read })
    }
}

/// A cumulative histogram: each distinct value, ascending, with the number of values up to it.
#[derive(Debug, Default)]
struct Histogram(Vec<(u64, usize)>);

impl Histogram {
    fn of(values: impl Iterator<Item = u64>) -> Self {
        let mut values: Vec<_> = values.collect();
        values.sort_unstable();
        let mut total = 0;
        let steps = values.chunk_by(u64::eq).map(|run| {
            total += run.len();
            (run[0], total)
        });
        Self(steps.collect())
    }

    /// A value's position, and the number of smaller values.
    fn find(&self, value: u64) -> (usize, usize) {
        let at = self.0.partition_point(|(known, _)| *known < value);
        (at, self.0[..at].last().map_or(0, |(_, total)| *total))
    }

    fn replace(&mut self, old: Option<u64>, new: Option<u64>) {
        if old == new {
            return;
        }
        if let Some(old) = old {
            let (at, below) = self.find(old);
            self.0[at..].iter_mut().for_each(|(_, total)| *total -= 1);
            if self.0[at].1 == below {
                self.0.remove(at);
            }
        }
        if let Some(new) = new {
            let (at, below) = self.find(new);
            if self.0.get(at).is_none_or(|(known, _)| *known != new) {
                insert(&mut self.0, at, (new, below));
            }
            self.0[at..].iter_mut().for_each(|(_, total)| *total += 1);
        }
    }
}

/// Inserts without doubling the allocation.
fn insert<T>(list: &mut Vec<T>, at: usize, value: T) {
    if list.len() == list.capacity() {
        list.reserve_exact(list.len() / 8 + 1);
    }
    list.insert(at, value);
}

/// A member, a leaf or a branch.
trait Child {
    /// The lowest ID in it. No node is empty.
    fn first(&self) -> &UserId;
    fn positions(&self) -> impl Iterator<Item = Position>;
    fn heap_bytes(&self) -> usize;
}

type Member = (UserId, Position);
type Leaf = Node<Member>;
type Branch = Node<Leaf>;

impl Child for Member {
    fn first(&self) -> &UserId {
        &self.0
    }

    fn positions(&self) -> impl Iterator<Item = Position> {
        std::iter::once(self.1)
    }

    fn heap_bytes(&self) -> usize {
        let len = self.0.as_str().len();
        if len > size_of::<UserId>() { len.next_multiple_of(16) } else { 0 }
    }
}

#[derive(Debug)]
struct Node<C> {
    children: Vec<C>,
    joined: Histogram,
    read: Histogram,
    heap_bytes: usize,
}

impl<C: Child> Child for Node<C> {
    fn first(&self) -> &UserId {
        self.children[0].first()
    }

    fn positions(&self) -> impl Iterator<Item = Position> {
        self.children.iter().flat_map(C::positions)
    }

    fn heap_bytes(&self) -> usize {
        self.heap_bytes
    }
}

impl<C: Child> Node<C> {
    fn new(mut children: Vec<C>) -> Self {
        children.shrink_to_fit();
        let positions = || children.iter().flat_map(C::positions);
        let joined = Histogram::of(positions().map(|position| position.joined));
        let read = Histogram::of(positions().map(|position| position.read));
        let mut node = Self { children, joined, read, heap_bytes: 0 };
        node.weigh();
        node
    }

    /// Nodes of `size` children each.
    fn group(children: Vec<C>, size: usize) -> Vec<Self> {
        let count = children.len().div_ceil(size);
        let mut children = children.into_iter();
        (0..count).map(|_| Self::new(children.by_ref().take(size).collect())).collect()
    }

    fn weigh(&mut self) {
        self.heap_bytes = self.children.capacity() * size_of::<C>()
            + self.children.iter().map(C::heap_bytes).sum::<usize>()
            + (self.joined.0.capacity() + self.read.0.capacity()) * size_of::<(u64, usize)>();
    }

    fn count(&self, seq: u64, status: Status) -> usize {
        let (_, unread) = self.read.find(seq);
        match status {
            Status::Read => self.joined.find(seq).1 - unread,
            Status::Unread => unread,
        }
    }

    /// Follows a member's change below `nodes[at]`. Removes that node if it is empty, and splits it at twice `size`.
    fn update(nodes: &mut Vec<Self>, at: usize, [old, new]: [Option<Position>; 2], size: usize) {
        let node = &mut nodes[at];
        if (1..2 * size).contains(&node.children.len()) {
            node.joined.replace(old.map(|it| it.joined), new.map(|it| it.joined));
            node.read.replace(old.map(|it| it.read), new.map(|it| it.read));
            node.weigh();
        } else {
            let parts = Self::group(std::mem::take(&mut node.children), size);
            nodes.splice(at..=at, parts);
        }
    }
}

/// Which of these a user is in, or belongs in.
fn locate(children: &[impl Child], user: &UserId) -> usize {
    children.partition_point(|child| child.first() <= user).saturating_sub(1)
}

/// The children that may have members above `after`.
fn starting_at<'a, C: Child>(children: &'a [C], after: Option<&UserId>) -> &'a [C] {
    &children[after.map_or(0, |after| locate(children, after))..]
}

#[derive(Debug)]
pub(super) struct ReadIndex {
    branches: Vec<Branch>,
}

impl ReadIndex {
    /// Takes members in the order of their IDs.
    pub(super) fn new(members: Vec<Member>) -> Self {
        Self { branches: Node::group(Node::group(members, LEAF_MEMBERS), BRANCH_LEAVES) }
    }

    pub(super) fn bytes(&self) -> usize {
        self.branches.iter().map(|branch| size_of::<Branch>() + branch.heap_bytes).sum()
    }

    pub(super) fn get(&self, user: &UserId) -> Option<Position> {
        let leaves = &self.branches.get(locate(&self.branches, user))?.children;
        let members = &leaves[locate(leaves, user)].children;
        let (found, position) = &members[locate(members, user)];
        (found == user).then_some(*position)
    }

    /// Adds, changes or removes a member.
    pub(super) fn update(
        &mut self,
        user: &UserId,
        change: impl FnOnce(Option<Position>) -> Option<Position>,
    ) {
        let branch = locate(&self.branches, user);
        let Some(Node { children: leaves, .. }) = self.branches.get_mut(branch) else {
            *self = Self::new(Vec::from_iter(change(None).map(|new| (user.clone(), new))));
            return;
        };
        let leaf = locate(leaves, user);
        let members = &mut leaves[leaf].children;
        let found = members.binary_search_by(|(known, _)| known.cmp(user));
        let old = found.ok().map(|at| members[at].1);
        let new = change(old);
        match (found, new) {
            (Ok(at), Some(new)) => members[at].1 = new,
            (Ok(at), None) => drop(members.remove(at)),
            (Err(at), Some(new)) => insert(members, at, (user.clone(), new)),
            (Err(_), None) => return,
        }
        Node::update(leaves, leaf, [old, new], LEAF_MEMBERS);
        Node::update(&mut self.branches, branch, [old, new], BRANCH_LEAVES);
    }

    pub(super) fn count(&self, seq: u64, status: Status) -> usize {
        self.branches.iter().map(|branch| branch.count(seq, status)).sum()
    }

    /// Visits the members above `after` who have this status, until `visit` returns `false`. Returns how many leaves it
    /// entered.
    pub(super) fn scan(
        &self,
        seq: u64,
        status: Status,
        after: Option<&UserId>,
        visit: impl FnMut(&UserId) -> bool,
    ) -> usize {
        let mut entered = 0;
        let mut users = starting_at(&self.branches, after)
            .iter()
            .filter(|branch| branch.count(seq, status) > 0)
            .flat_map(|branch| starting_at(&branch.children, after))
            .filter(|leaf| leaf.count(seq, status) > 0)
            .inspect(|_| entered += 1)
            .flat_map(|leaf| &leaf.children)
            .filter_map(|(user, position)| (position.status(seq) == Some(status)).then_some(user))
            .skip_while(|user| Some(*user) <= after);
        users.all(visit);
        entered
    }
}
