// The person's own name and picture.

import { pictureFile } from '../../sdk/attachments.js'
import { el } from '../shared/dom.js'
import { button, newAction, requireConnection, text } from './parts.js'
import { read } from './stored.js'
import { say } from './words.js'

/** @typedef {import('../../sdk/roost.js').Roost} Roost */

/** The width and height of a stored picture, in pixels. */
const PICTURE_SIZE = 320

/** A name must have a character that is neither a space nor invisible. */
const VISIBLE = /[^\s\p{Default_Ignorable_Code_Point}\p{Cc}\u2800]/u

/** The name that each client's person has typed and not saved. It outlives the dialog. @type {WeakMap<Roost, string>} */
const typedNames = new WeakMap()
/** Each change replaces the whole profile, so it waits for the one before. @type {WeakMap<Roost, Promise<unknown>>} */
const changes = new WeakMap()

/** Until a node answers, it is the last known. @param {Roost} client */
export const ownName = (client) =>
  [client.profile(client.user).value.name, read().session?.name]
    .find((name) => VISIBLE.test(name ?? ''))
    ?.trim() ?? client.user

/** The user's picture or initial, kept current until it is stopped. @param {Roost} client */
export function portrait(client) {
  const node = el('span', { class: 'portrait', 'aria-hidden': 'true' })
  let unwatch = () => {}
  const unsubscribe = client.profile(client.user).subscribe(({ picture }) => {
    const initial = [...ownName(client)][0].toUpperCase()
    const file = pictureFile(picture, { profile: client.user })
    /** @param {string | null} src */
    const show = (src) =>
      node.replaceChildren(src ? el('img', { src, alt: '', onerror: () => show(null) }) : initial)
    unwatch()
    show(null)
    unwatch = file ? client.files.watchUrl(file, show) : () => {}
  })
  const stop = () => {
    unsubscribe()
    unwatch()
  }
  return { node, stop }
}

/** The middle of a picture as a small square, which has none of a photo's metadata. @param {File} file */
async function squared(file) {
  const image = await createImageBitmap(file).catch(() => Promise.reject({ code: 'picture' }))
  const side = Math.min(image.width, image.height)
  const [left, top] = [(image.width - side) / 2, (image.height - side) / 2]
  const canvas = new OffscreenCanvas(PICTURE_SIZE, PICTURE_SIZE)
  const context = /** @type {OffscreenCanvasRenderingContext2D} */ (canvas.getContext('2d'))
  context.fillStyle = 'white'
  context.fillRect(0, 0, PICTURE_SIZE, PICTURE_SIZE)
  context.imageSmoothingQuality = 'high'
  context.drawImage(image, left, top, side, side, 0, 0, PICTURE_SIZE, PICTURE_SIZE)
  return new File([await canvas.convertToBlob({ type: 'image/jpeg', quality: 0.9 })], 'picture.jpg', {
    type: 'image/jpeg',
  })
}

/** @param {Roost} client @param {() => Promise<Parameters<Roost['setProfile']>[0]>} fields those that change */
async function change(client, fields) {
  requireConnection(client)
  const changed = await fields()
  const write = async () =>
    client.setProfile({ ...(await client.profiles([client.user]))[client.user], ...changed })
  const written = Promise.resolve(changes.get(client)).then(write, write)
  changes.set(client, written)
  await written
}

/** @param {Roost} client */
function pictureControls(client) {
  const face = portrait(client)
  const action = newAction('picture')
  const chooser = el('input', { type: 'file', accept: 'image/*', hidden: true })
  /** @param {File | undefined} file none removes the picture */
  const set = (file) =>
    action.run(async () => {
      await change(client, async () => ({
        picture: file && (await client.files.upload(await squared(file))),
      }))
      return () => say(file ? 'pictureSaved' : 'pictureRemoved')
    }, choose)
  chooser.onchange = () => {
    const [file] = chooser.files ?? []
    chooser.value = ''
    if (file) set(file)
  }
  const choose = button('small', 'choosePicture', () => action.isRunning || chooser.click())
  const remove = button('small quiet', 'remove', () => {
    choose.focus()
    set(undefined)
  })
  const unsubscribe = client.profile(client.user).subscribe(({ picture }) => {
    remove.hidden = !picture
  })
  const node = el('div', { class: 'picture' }, face.node, choose, remove, chooser, action.node)
  return { node, stops: [unsubscribe, face.stop] }
}

/** @param {Roost} client */
function nameForm(client) {
  const action = newAction('name')
  const name = el('input', { class: 'field', required: true, maxLength: 60, dir: 'auto' })
  const unsaved = el('p', { class: 'hint unsaved', hidden: true }, text('nameUnsaved'))
  const node = el(
    'form',
    {},
    el(
      'div',
      { class: 'row name' },
      el('label', { class: 'labelled' }, text('name'), name),
      el('button', { class: 'button' }, text('save')),
    ),
    unsaved,
    action.node,
    el('p', { class: 'hint' }, text('userId', { user: client.user })),
  )

  function draw() {
    if (typedNames.get(client) === ownName(client)) typedNames.delete(client)
    const value = typedNames.get(client) ?? ownName(client)
    if (name.value !== value) name.value = value
    name.setCustomValidity(VISIBLE.test(value) ? '' : say('nameInvisible'))
    unsaved.hidden = !typedNames.has(client)
  }

  name.oninput = () => {
    typedNames.set(client, name.value)
    if (!action.isRunning) action.node.replaceChildren()
    draw()
  }
  action.submits(node, async () => {
    const typed = name.value
    await change(client, async () => ({ name: typed.trim() }))
    // The person may have typed on meanwhile.
    if (name.value !== typed) return undefined
    typedNames.delete(client)
    unsaved.hidden = true
    return () => say('nameSaved')
  })
  return { node, stops: [client.profile(client.user).subscribe(draw)] }
}

/** @param {Roost} client */
export function profileForm(client) {
  const parts = [pictureControls(client), nameForm(client)]
  const stop = () => {
    for (const stop of parts.flatMap(({ stops }) => stops)) stop()
  }
  return { node: el('div', { class: 'profile' }, ...parts.map(({ node }) => node)), stop }
}
