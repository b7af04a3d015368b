/**
 * Checks a request's signature and age, and returns its JSON. Throws a `RoostError` with the code `unauthorized`.
 * @template [T=import('./backend-types.js').WebhookRequest] for the filter, `FilterRequest`
 * @param {string} secret as it was shown when the webhook was created: `whsec_…`
 * @param {string | Uint8Array | ArrayBuffer} body as it arrived, before any parsing
 * @param {Headers | Record<string, string | string[] | undefined>} headers
 * @param {{ tolerance_s?: number }} [options] how far its time may be from now; five minutes by default
 * @returns {T}
 */
export declare function verifyWebhook<T = import('./backend-types.js').WebhookRequest>(secret: string, body: string | Uint8Array | ArrayBuffer, headers: Headers | Record<string, string | string[] | undefined>, { tolerance_s }?: {
    tolerance_s?: number;
}): T;
