//! The memory limit that Linux control groups set for this process, as containers and systemd do.

use std::fs;
use std::path::Path;

/// Version 1 shows "no limit" as a number near 2^63.
const UNLIMITED: usize = usize::MAX / 4;

/// The lowest limit of this process's groups and their ancestors, in bytes. `root` is the root of the file system.
pub(crate) fn memory_limit(root: &Path) -> Option<usize> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    let limit_of = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (mount, file) = match controllers {
            "" => ("sys/fs/cgroup", "memory.max"),
            "memory" => ("sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        // A container may have its own group mounted as the root, which is the last ancestor.
        let files = Path::new(group).ancestors().map(|it| root.join(mount).join(it).join(file));
        files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
    };
    groups.lines().filter_map(limit_of).min().filter(|limit| *limit < UNLIMITED)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<usize> {
        let root = tempfile::tempdir().unwrap();
        let files = files.iter().map(|(name, text)| (format!("sys/fs/cgroup/{name}"), *text));
        for (name, text) in files.chain([("proc/self/cgroup".to_owned(), groups)]) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        }
        memory_limit(root.path())
    }

    #[test]
    fn the_lowest_limit_of_either_version_counts() {
        assert_eq!(limit("0::/", &[("memory.max", "4096")]), Some(4096));
        assert_eq!(limit("0::/", &[("memory.max", "max")]), None);
        let nested = [("a/b/memory.max", "max"), ("a/memory.max", "7"), ("memory.max", "9")];
        assert_eq!(limit("0::/a/b", &nested), Some(7));
        let first = "5:cpu:/\n4:memory:/docker/1f\n0::/";
        assert_eq!(limit(first, &[("memory/memory.limit_in_bytes", "8192")]), Some(8192));
        assert_eq!(limit(first, &[("memory/memory.limit_in_bytes", "9223372036854771712")]), None);
    }
}
