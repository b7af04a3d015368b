// `roost-im/react-elements`: `<roost-chat>` as a React component, whose renderers return React nodes.

'use client'

import {
  Component,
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
import { useOptionalRoost } from './react.js'

/**
 * @typedef {import('./react-tags.js').ChatProps} ChatProps
 * @typedef {{ failed: () => void, children?: import('react').ReactNode }} BoundaryProps
 * @typedef {Live<Map<Node, import('react').ReactPortal>>} Portals by their containers
 */

const RENDERERS = /** @type {const} */ ([
  'renderMessage',
  'renderHeader',
  'renderAvatar',
  'renderRow',
  'renderCode',
])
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
  'linkOf',
  'beforeSend',
  'reactions',
  'filter',
  'hideEmpty',
])
const EVENTS = /** @type {const} */ ([
  ['onOpen', 'roost-open'],
  ['onSelect', 'roost-select'],
  ['onSend', 'roost-send'],
  ['onError', 'roost-error'],
])
/** The props that the component handles itself. All others become attributes. @type {Set<string>} */
const HANDLED_PROPS = new Set([...RENDERERS, ...PROPERTIES, ...EVENTS.map(([prop]) => prop)])

let count = 0

/**
 * An error boundary. Any member can send data that makes a custom renderer throw, which would unmount the whole page.
 */
class Boundary extends /** @type {typeof Component<BoundaryProps>} */ (Component) {
  /** @override */
  state = { hasFailed: false }

  static getDerivedStateFromError() {
    return { hasFailed: true }
  }

  /** @override */
  componentDidCatch() {
    this.props.failed()
  }

  /** @override @param {{ children?: unknown }} before */
  componentDidUpdate({ children }) {
    if (this.state.hasFailed && children !== this.props.children) this.setState({ hasFailed: false })
  }

  /** @override */
  render() {
    return this.state.hasFailed ? null : this.props.children
  }
}

/**
 * Adapts a React render prop to the element's renderer interface. Portals preserve React state and context.
 * @param {Portals} portals @param {(subject: any) => import('react').ReactNode} draw
 * @param {Set<string>} broken the subjects whose rendering threw, as JSON; they get the default rendering @param {() => void} redraw
 * @returns {import('./elements/extensions.js').Renderer<unknown>}
 */
const adapt =
  (portals, draw, broken, redraw) =>
  (subject, { previous, signal }) => {
    const children = !(broken.size && broken.has(JSON.stringify(subject))) && draw(subject)
    if (!children) return undefined
    const failed = () => {
      broken.add(JSON.stringify(subject))
      redraw()
    }
    const content = createElement(Boundary, { failed }, children)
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
  const provided = useOptionalRoost()
  if (!['client', 'token', 'tokenUrl', 'token-url'].some((name) => name in props)) props.client = provided
  const ref = useRef(/** @type {import('./elements.js').RoostChat | null} */ (null))
  const applied = useRef(/** @type {ChatProps} */ ({}))
  const [portals] = useState(() => /** @type {Portals} */ (new Live(new Map())))
  const [broken] = useState(() => /** @type {Set<string>} */ (new Set()))
  useImperativeHandle(elementRef, () => /** @type {import('./elements.js').RoostChat} */ (ref.current), [])
  useEffect(() => {
    const [element, before] = [ref.current, applied.current]
    if (!element) return
    applied.current = props
    for (const name of PROPERTIES) {
      // A new token function would start a new client, so the element gets a stable wrapper that calls the latest prop.
      if (name === 'token' && typeof props.token === 'function') {
        if (typeof before.token !== 'function')
          element.token = () => /** @type {() => string} */ (applied.current.token)()
      } else if (props[name] !== before[name]) Reflect.set(element, name, props[name])
    }
    for (const name of RENDERERS) {
      const assign = () => {
        const draw = applied.current[name]
        element[name] = draw && adapt(portals, draw, broken, assign)
      }
      if (props[name] !== before[name]) assign()
    }
    const aborter = new AbortController()
    for (const [prop, type] of EVENTS)
      element.addEventListener(type, (event) => props[prop]?.(/** @type {CustomEvent} */ (event)), {
        signal: aborter.signal,
      })
    return () => aborter.abort()
  })
  // React 18 would set `false` as the attribute value "false".
  const attributes = Object.fromEntries(
    Object.entries(props).filter(([name, value]) => !HANDLED_PROPS.has(name) && value !== false),
  )
  return createElement(
    Fragment,
    null,
    createElement('roost-chat', { ...attributes, class: className, ref }),
    createElement(Contents, { portals }),
  )
}
