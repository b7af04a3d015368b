/**
 * @param {import('./roost.js').Roost} roost @param {import('./device.js').Device} device
 * @returns {import('./stream.js').Channel}
 */
export declare const deviceChannel: (roost: import('./roost.js').Roost, device: import('./device.js').Device) => import('./stream.js').Channel;
