// Loads all of a page's modules in parallel after the first paint; any earlier, they would delay the style sheets.
// Until then, their tags are inert in a `<template>` in the page's head.

const { content } = /** @type {HTMLTemplateElement} */ (document.querySelector('head template'))
const run = () => document.head.append(content)
// A hidden tab never paints, so do not wait.
if (document.hidden) run()
else requestAnimationFrame(() => setTimeout(run))
