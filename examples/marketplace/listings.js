// What is for sale. A real marketplace has this in its database.

export const LISTINGS = [
  { id: 'bike', title: 'City bike', price: 120, seller: 'sam' },
  { id: 'guitar', title: 'Guitar', price: 80, seller: 'sam' },
  { id: 'camera', title: 'Film camera', price: 45, seller: 'ann' },
]

/** @param {unknown} id */
export const listingOf = (id) => LISTINGS.find((listing) => listing.id === id)
