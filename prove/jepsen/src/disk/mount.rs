//! Mounts the tree through FUSE.
//!
//! Reads use the page cache, as on a real disk: sled starts with thousands of small ones, and the search index uses
//! `mmap`. Writes reach the tree at once. The kernel drops a file's cached pages whenever it is opened, so files opened
//! after a power cut reflect it.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use fuser::{
    BackgroundSession, Config, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem,
    FopenFlags, Generation, INodeNo, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs,
    ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use parking_lot::Mutex;
use rustix::io::Errno as FsError;

use super::State;
use super::tree::{BLOCK, Node, ROOT, Tree};

/// Disables the kernel's metadata cache.
const TTL: Duration = Duration::ZERO;
/// The size that `statfs` reports for an unlimited disk.
const UNLIMITED_SIZE: u64 = 1 << 40;

struct FuseAdapter(Arc<Mutex<State>>);

/// Mounts the state's tree.
pub(super) fn mount(state: Arc<Mutex<State>>, at: &Path) -> std::io::Result<BackgroundSession> {
    let mut config = Config::default();
    // A slow sync must not hold up the reads.
    config.n_threads = Some(4);
    config.clone_fd = true;
    fuser::spawn_mount(FuseAdapter(state), at, &config)
}

fn errno(error: FsError) -> Errno {
    Errno::from_i32(error.raw_os_error())
}

fn attributes(tree: &Tree, inode: u64) -> Result<FileAttr, FsError> {
    let size = tree.len(inode)?;
    let (kind, perm) = match tree.node(inode)? {
        Node::File(_) => (FileType::RegularFile, 0o600),
        Node::Folder(_) => (FileType::Directory, 0o700),
    };
    Ok(FileAttr {
        ino: INodeNo(inode),
        size,
        blocks: size.div_ceil(512),
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind,
        perm,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: BLOCK as u32,
        flags: 0,
    })
}

fn reply_entry(reply: ReplyEntry, found: Result<FileAttr, FsError>) {
    match found {
        Ok(attributes) => reply.entry(&TTL, &attributes, Generation(0)),
        Err(error) => reply.error(errno(error)),
    }
}

fn reply_empty(reply: ReplyEmpty, result: Result<(), FsError>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

impl State {
    /// Whether `bytes` more bytes fit.
    fn has_space(&self, bytes: u64) -> bool {
        self.capacity.is_none_or(|capacity| self.tree.used() + bytes <= capacity)
    }
}

impl FuseAdapter {
    fn make(&self, parent: INodeNo, name: &OsStr, folder: bool) -> Result<FileAttr, FsError> {
        let tree = &mut self.0.lock().tree;
        let inode = tree.make(parent.0, name, folder)?;
        attributes(tree, inode)
    }

    fn sync(&self, reply: ReplyEmpty, inode: u64, sync: fn(&mut Tree, u64) -> Result<(), FsError>) {
        let latency = {
            let state = self.0.lock();
            state.base_sync_time + state.extra_sync_time
        };
        std::thread::sleep(latency);
        let mut state = self.0.lock();
        if state.sync_fails {
            reply.error(Errno::EIO);
        } else if let Some(hung) = &mut state.hung_syncs {
            hung.push(Box::new(move |tree| reply_empty(reply, sync(tree, inode))));
        } else {
            reply_empty(reply, sync(&mut state.tree, inode));
        }
    }
}

impl Filesystem for FuseAdapter {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let tree = &self.0.lock().tree;
        reply_entry(reply, tree.lookup(parent.0, name).and_then(|inode| attributes(tree, inode)));
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match attributes(&self.0.lock().tree, ino.0) {
            Ok(attributes) => reply.attr(&TTL, &attributes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        changes: SetAttr,
        _: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let tree = &mut self.0.lock().tree;
        let resized = changes.size.map_or(Ok(()), |size| tree.set_len(ino.0, size));
        match resized.and_then(|()| attributes(tree, ino.0)) {
            Ok(attributes) => reply.attr(&TTL, &attributes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        reply_entry(reply, self.make(parent, name, true));
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(reply, self.0.lock().tree.remove(parent.0, name));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(reply, self.0.lock().tree.remove(parent.0, name));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        _: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        reply_empty(reply, self.0.lock().tree.rename((parent.0, name), (new_parent.0, new_name)));
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let created = self.make(parent, name, false);
        let opened = created.and_then(|attributes| {
            self.0.lock().tree.opened(attributes.ino.0)?;
            Ok(attributes)
        });
        match opened {
            Ok(attributes) => {
                reply.created(&TTL, &attributes, Generation(0), FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(errno(error)),
        }
    }

    fn open(&self, _: &Request, ino: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        match self.0.lock().tree.opened(ino.0) {
            Ok(()) => reply.opened(FileHandle(0), FopenFlags::empty()),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.0.lock().tree.read(ino.0, offset, size as usize) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let mut state = self.0.lock();
        if !state.has_space(data.len() as u64) {
            return reply.error(Errno::ENOSPC);
        }
        match state.tree.write(ino.0, offset, data) {
            Ok(()) => reply.written(data.len() as u32),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let mut state = self.0.lock();
        if !FallocateFlags::FALLOC_FL_KEEP_SIZE.contains(mode) {
            return reply.error(Errno::EOPNOTSUPP);
        }
        if state.capacity.is_some() && !state.has_space(length) {
            return reply.error(Errno::ENOSPC);
        }
        let len = state.tree.len(ino.0).unwrap_or(0);
        if !mode.is_empty() || offset + length <= len {
            return reply.ok();
        }
        reply_empty(reply, state.tree.set_len(ino.0, offset + length));
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.0.lock().tree.closed(ino.0);
        reply.ok();
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(reply, ino.0, Tree::sync);
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(reply, ino.0, Tree::sync_folder);
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let tree = &self.0.lock().tree;
        let folder = match tree.folder(ino.0) {
            Ok(folder) => folder,
            Err(error) => return reply.error(errno(error)),
        };
        let dot_entries = [(OsStr::new("."), ino.0), (OsStr::new(".."), ROOT)];
        let children = folder.live.iter().map(|(name, inode)| (name.as_os_str(), *inode));
        for (next, (name, inode)) in
            (1..).zip(dot_entries.into_iter().chain(children)).skip(offset as usize)
        {
            let kind = match tree.node(inode) {
                Ok(Node::Folder(_)) => FileType::Directory,
                _ => FileType::RegularFile,
            };
            if reply.add(INodeNo(inode), next, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let state = self.0.lock();
        let (total, used) = (state.capacity.unwrap_or(UNLIMITED_SIZE), state.tree.used());
        let free = total.saturating_sub(used) / BLOCK;
        reply.statfs(
            total / BLOCK,
            free,
            free,
            UNLIMITED_SIZE,
            UNLIMITED_SIZE,
            BLOCK as u32,
            255,
            BLOCK as u32,
        );
    }
}
