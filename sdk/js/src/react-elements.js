// `roost-im/react-elements`: `<roost-chat>` as a React component, whose renderers return React nodes.

'use client'

import {
  createElement,
  Fragment,
  useEffect,
  useImperativeHandle,
  useRef,
  useState,
  useSyncExternalStore,
} from 'react'
import { createPortal } from 'react-dom'
import './elements.js'
import { Live } from './live.js'

/**
 * @typedef {import('./react-tags.js').ChatProps} ChatProps
 * @typedef {Live<Map<Node, import('react').ReactPortal>>} Portals by their containers
 */

const RENDERERS = /** @type {const} */ (['renderMessage', 'renderHeader', 'renderAvatar'])
const PROPERTIES = /** @type {const} */ ([
  'client',
  'token',
  'tokenUrl',
  'nodes',
  'annotate',
  'names',
  'labels',
  'findPeople',
  'messageActions',
  'beforeSend',
  'reactions',
])
const EVENTS = /** @type {const} */ ([
  ['onOpen', 'roost-open'],
  ['onSelect', 'roost-select'],
  ['onSend', 'roost-send'],
  ['onError', 'roost-error'],
])
/** All other props are attributes. @type {Set<string>} */
const TAKEN = new Set([...RENDERERS, ...PROPERTIES, ...EVENTS.map(([prop]) => prop)])

let count = 0

/**
 * A renderer for the element. React draws into its nodes through portals, so they keep their state and context.
 * @param {Portals} portals @param {(subject: any) => import('react').ReactNode} draw
 * @returns {import('./elements/extensions.js').Renderer<unknown>}
 */
const adapt =
  (portals, draw) =>
  (subject, { previous, signal }) => {
    const content = draw(subject)
    if (!content) return undefined
    const container = /** @type {HTMLElement | undefined} */ (previous) ?? document.createElement('div')
    if (!previous)
      signal.addEventListener('abort', () =>
        portals.set(new Map([...portals.value].filter(([node]) => node !== container))),
      )
    container.style.display = 'contents'
    const key = portals.value.get(container)?.key ?? String(++count)
    portals.set(new Map(portals.value).set(container, createPortal(content, container, key)))
    return container
  }

/** @param {{ portals: Portals }} props */
function Contents({ portals }) {
  const current = () => portals.value
  return [...useSyncExternalStore(portals.subscribe, current, current).values()]
}

/** @param {ChatProps} props @returns {import('react').ReactElement} */
export function Chat({ elementRef, className, ...props }) {
  const ref = useRef(/** @type {import('./elements.js').RoostChat | null} */ (null))
  const applied = useRef(/** @type {ChatProps} */ ({}))
  const [portals] = useState(() => /** @type {Portals} */ (new Live(new Map())))
  useImperativeHandle(elementRef, () => /** @type {import('./elements.js').RoostChat} */ (ref.current), [])
  useEffect(() => {
    const [element, before] = [ref.current, applied.current]
    if (!element) return
    applied.current = props
    for (const name of PROPERTIES) {
      // Another token function would start another client, so the element keeps one that calls the newest.
      if (name === 'token' && typeof props.token === 'function') {
        if (typeof before.token !== 'function')
          element.token = () => /** @type {() => string} */ (applied.current.token)()
      } else if (props[name] !== before[name]) Reflect.set(element, name, props[name])
    }
    for (const name of RENDERERS) {
      const draw = props[name]
      if (draw !== before[name]) element[name] = draw && adapt(portals, draw)
    }
    const aborter = new AbortController()
    for (const [prop, type] of EVENTS)
      element.addEventListener(type, (event) => props[prop]?.(/** @type {CustomEvent} */ (event)), {
        signal: aborter.signal,
      })
    return () => aborter.abort()
  })
  // React 18 would write `false` as a text.
  const attributes = Object.fromEntries(
    Object.entries(props).filter(([name, value]) => !TAKEN.has(name) && value !== false),
  )
  return createElement(
    Fragment,
    null,
    createElement('roost-chat', { ...attributes, class: className, ref }),
    createElement(Contents, { portals }),
  )
}
