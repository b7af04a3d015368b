export type Row = import('../types.js').Conversation & {
    standIn?: true;
};
/** @typedef {import('../types.js').Conversation & { standIn?: true }} Row */
/** @param {import('../roost.js').Roost} client @returns {Row[]} newest first */
export declare function standIns(client: import('../roost.js').Roost): Row[];
