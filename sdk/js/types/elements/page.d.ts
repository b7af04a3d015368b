export type Host = import('./host.js').Host;
/** Schedules an update after an element has changed. @param {Host} [host] */
export declare function schedule(host?: Host): void;
/** Applies the scheduled changes now. Does nothing if an event listener calls it during an update. */
export declare function flush(): void;
