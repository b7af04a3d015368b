import { Live } from '../live.js';
/** @param {import('../roost.js').Roost} client */
export declare function searchable(client: import('../roost.js').Roost): Live<boolean>;
