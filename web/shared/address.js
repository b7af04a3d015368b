// Where the pages are. A proxy may serve them under a path prefix, so no page uses an address that begins with a slash.
//
//   ownUrl('/web/shared/mark.svg')       https://example.org/team/web/shared/mark.svg
//   ownUrl('/v1/people', node)           the same at another node
//   OWN_NODE                             example.org/team, as in a list of `nodes`
//
// A module imports the SDK as `../../sdk/…`, and an `index.html` names its files as `web/…`.

// The bundle that has this module is in `web/bundle/`.
/** Such as `/team`, or empty. Names in a browser's storage end with it, since two clusters may share an origin. */
export const PREFIX = new URL('../..', import.meta.url).pathname.slice(0, -1)

/** The node or proxy that served this page. */
export const OWN_NODE = location.host + PREFIX

/** @param {string} [path] @param {string} [node] */
export const ownUrl = (path = '', node = OWN_NODE) => `${location.protocol}//${node}${path}`

/** The addresses to try, beginning with this page's own. @param {string[]} nodes */
export const withOwnNode = (nodes) => [...new Set([OWN_NODE, ...nodes])]
