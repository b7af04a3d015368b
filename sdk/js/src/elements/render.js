// A minimal virtual DOM. It updates elements in place, so that focus, selection and playback survive.
//
//   render(parent, [isNew && h('b', { class: 'new', onclick: open }, 'New'), player])
//
// A child is matched by its `key`, or else by its position; `false` holds a position. Real nodes are used as they are.
// Names that begin with `on` are handlers, and all others are attributes.

import { balance } from './direction.js'

/**
 * @typedef {{ tag: string, attributes: Record<string, any>, children: Content[] }} VirtualNode
 * @typedef {VirtualNode | Node | string | false | 0 | null | undefined} Content
 * @typedef {{ content: Content, node: Node }} Rendered
 */

/** @type {WeakMap<Element, Map<unknown, Rendered>>} */
const rendered = new WeakMap()

/** @param {string} tag @param {Record<string, any>} [attributes] @param {Content[]} children @returns {VirtualNode} */
export const h = (tag, attributes = {}, ...children) => ({ tag, attributes, children })

/** @param {Content} content */
const asVirtualNode = (content) =>
  content && typeof content === 'object' && 'tag' in content ? content : undefined

/** @param {Element} parent has no other children @param {Content[]} children */
export function render(parent, children) {
  const before = rendered.get(parent)
  /** @type {Map<unknown, Rendered>} */
  const current = new Map()
  for (const [index, content] of children.entries()) {
    const key = asVirtualNode(content)?.attributes.key ?? index
    if (content) current.set(key, { content, node: update(content, before?.get(key)) })
  }
  for (const [key, { node }] of before ?? [])
    if (current.get(key)?.node !== node && node.parentNode === parent) parent.removeChild(node)
  let next = parent.firstChild
  for (const { node } of current.values()) {
    if (node === next) next = next.nextSibling
    else parent.insertBefore(node, next)
  }
  rendered.set(parent, current)
}

/** @param {VirtualNode | Node | string} content @param {Rendered} [old] @returns {Node} */
function update(content, old) {
  if (content === old?.content) return old.node
  if (typeof content === 'string') {
    const text = balance(content)
    return old?.node instanceof Text ? rewrite(old.node, text) : new Text(text)
  }
  // An icon that is replaced between a press and its release would swallow the click.
  if (content instanceof Node)
    return content instanceof SVGElement && old?.node.isEqualNode(content) ? old.node : content
  const previous = asVirtualNode(old?.content)
  const isSame = previous?.tag === content.tag
  const node = isSame ? /** @type {HTMLElement} */ (old?.node) : document.createElement(content.tag)
  const oldAttributes = isSame ? previous.attributes : {}
  for (const name of Object.keys({ ...oldAttributes, ...content.attributes })) {
    const value = content.attributes[name]
    if (value === oldAttributes[name] || name === 'key') continue
    // A Content-Security-Policy may forbid the attribute `style`, but not the property.
    if (name.startsWith('on') || name === 'style') Reflect.set(node, name, value)
    else if (value === undefined || value === false) node.removeAttribute(name)
    else node.setAttribute(name, value === true ? '' : value)
  }
  render(node, content.children)
  return node
}

/**
 * Replaces only the differing suffix, since setting the whole text would clear a selection in it.
 * @param {Text} node @param {string} text
 */
function rewrite(node, text) {
  const { data } = node
  let same = 0
  while (same < data.length && data[same] === text[same]) same++
  node.replaceData(same, data.length, text.slice(same))
  return node
}
