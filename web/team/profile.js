// The person's own name and picture.

import { pictureFile } from '/sdk/attachments.js'
import { el } from '../shared/dom.js'
import { button, errorNote } from './parts.js'
import { read } from './stored.js'
import { say } from './words.js'

/** @typedef {import('/sdk/roost.js').Roost} Roost */

/** The width and height of a stored picture, in pixels. */
const PICTURE_SIZE = 320

/** Until a node answers, it is the last known. @param {Roost} client */
export const ownName = (client) =>
  client.profile(client.user).value.name?.trim() || read().session?.name?.trim() || client.user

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

/** @param {Roost} client */
export function profileForm(client) {
  const { user } = client
  const face = portrait(client)
  const outcome = el('div', { role: 'status' })
  const name = el('input', { class: 'field', required: true, maxLength: 60, pattern: '.*\\S.*', dir: 'auto' })
  const chooser = el('input', { type: 'file', accept: 'image/*', hidden: true })

  /** @param {() => Promise<Parameters<Roost['setProfile']>[0]>} fields those that change */
  async function change(fields) {
    outcome.replaceChildren(el('p', { class: 'hint' }, say('saving')))
    try {
      // The client would wait for a connection without saying so.
      if (client.status.value.state !== 'online') throw { code: 'no_answer' }
      const changed = await fields()
      await client.setProfile({ ...(await client.profiles([user]))[user], ...changed })
      outcome.replaceChildren(el('p', { class: 'hint' }, say('saved')))
    } catch (error) {
      outcome.replaceChildren(errorNote(error))
    }
  }

  chooser.onchange = () => {
    const [file] = chooser.files ?? []
    chooser.value = ''
    if (file) change(async () => ({ picture: await client.files.upload(await squared(file)) }))
  }
  const choose = button('small', say('choosePicture'), () => chooser.click())
  const remove = button('small quiet', say('removePicture'), () => {
    choose.focus()
    change(async () => ({ picture: undefined }))
  })
  const unsubscribe = client.profile(user).subscribe((profile) => {
    // It fills the field in only until the person types.
    name.defaultValue = ownName(client)
    remove.hidden = !profile.picture
  })
  const node = el(
    'form',
    { class: 'profile' },
    el('div', { class: 'picture' }, face.node, choose, remove, chooser),
    el(
      'div',
      { class: 'row name' },
      el('label', { class: 'labelled' }, say('name'), name),
      el('button', { class: 'button' }, say('save')),
    ),
    el('p', { class: 'hint' }, say('userId', { user })),
    outcome,
  )
  node.onsubmit = (event) => {
    event.preventDefault()
    change(async () => ({ name: name.value.trim() }))
  }
  const stop = () => {
    unsubscribe()
    face.stop()
  }
  return { node, stop }
}
