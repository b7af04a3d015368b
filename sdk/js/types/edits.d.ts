export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
/** Whether an edit was refused because its message had changed. @param {Outgoing} entry */
export declare const isConflict: ({ operation, error }: Outgoing) => boolean;
export declare class Edits {
    #private;
    /** @param {import('./device.js').Device} device */
    constructor(device: import('./device.js').Device);
    /** @param {Outgoing[]} entries that have changed, in any tab */
    changed(entries: Outgoing[]): void;
    /** The message as this device shows it, if that still has the caller's version. @param {import('./roost.js').Place & Pick<Message, 'version'>} given */
    seen({ conversation, seq, version }: import('./roost.js').Place & Pick<Message, 'version'>): Promise<import("./types.js").Message | undefined>;
    /**
     * @param {import('./roost.js').Place & Partial<Message>} seen what the caller passed: a whole message, a `version`, or neither
     * @returns {Promise<{ version?: number, follows?: string }>}
     */
    condition(seen: import('./roost.js').Place & Partial<Message>): Promise<{
        version?: number;
        follows?: string;
    }>;
}
