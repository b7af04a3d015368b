// A page with one chat, opened as chat?to=shop.

Page({
  data: { messages: [], urls: {}, draft: '' },

  onLoad({ to }) {
    this.to = to
    this.roost = getApp().roost
    this.stop = this.roost.history({ to }).subscribe((messages) => {
      this.setData({ messages })
      for (const { files = [] } of messages) for (const file of files) this.showFile(file)
    })
  },

  onUnload() {
    this.stop()
  },

  async showFile(file) {
    const url = await this.roost.files.url(file, { thumbnail: file.thumbnail })
    if (url !== this.data.urls[file.id]) this.setData({ urls: { ...this.data.urls, [file.id]: url } })
  },

  async send({ detail }) {
    this.setData({ draft: '' })
    await this.roost.send({ to: this.to, body: detail.value })
  },

  async sendPicture() {
    const { tempFiles } = await wx.chooseMedia({ count: 1, mediaType: ['image'] })
    await this.roost.send({ to: this.to, files: [tempFiles[0]] })
  },
})
