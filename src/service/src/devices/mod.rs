//! Connected devices: how they are [admitted](admit), where their pushes [resume], who they are ([`terminal`]) and the order
//! of their commands ([`turns`]).

pub mod admit;
pub mod resume;
pub mod terminal;
pub mod turns;
