import { Roost as Browser } from './roost.js';
export * from './index.js';
export declare class Roost extends Browser {
    /** @param {import('./roost.js').Options} options */
    constructor(options: import('./roost.js').Options);
}
