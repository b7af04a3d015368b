// Three ways to attach files: the file chooser, drag and drop, and paste.

import { el } from './dom.js'

/** @typedef {(files: File[]) => void} OnFiles */

/** @param {DragEvent} event */
const hasFiles = (event) => event.dataTransfer?.types.includes('Files') ?? false

/** A file input. Clicking it opens the browser's file chooser. @param {OnFiles} onFiles */
export function fileChooser(onFiles) {
  const chooser = el('input', { type: 'file', multiple: true })
  chooser.onchange = () => {
    onFiles([...(chooser.files ?? [])])
    // Otherwise choosing the same file again would fire no `change` event.
    chooser.value = ''
  }
  return chooser
}

/** The element has the class `dropping` while files are dragged over it. @param {HTMLElement} element @param {OnFiles} onFiles */
export function onFilesDropped(element, onFiles) {
  element.ondragenter = element.ondragover = (event) => {
    if (!hasFiles(event)) return
    event.preventDefault()
    element.classList.add('dropping')
  }
  element.ondragleave = ({ relatedTarget }) => {
    if (!element.contains(/** @type {Node | null} */ (relatedTarget))) element.classList.remove('dropping')
  }
  element.ondrop = (event) => {
    element.classList.remove('dropping')
    if (!hasFiles(event)) return
    event.preventDefault()
    const items = [...(event.dataTransfer?.items ?? [])].filter(
      (item) => !item.webkitGetAsEntry()?.isDirectory,
    )
    onFiles(items.flatMap((item) => item.getAsFile() ?? []))
  }
}

/** @param {HTMLElement} element @param {OnFiles} onFiles */
export function onFilesPasted(element, onFiles) {
  element.onpaste = (event) => {
    const { files, types } = event.clipboardData ?? new DataTransfer()
    // Paste rich text as text, although office programs add an image of it.
    if (!files.length || (types.includes('text/plain') && types.includes('text/html'))) return
    event.preventDefault()
    onFiles([...files])
  }
}
