//! Has no code. Its manifest gives every crate's tests the same dependencies, and its tests hold the workspace's rules.
