import { Host } from './host.js';
export type Extensions = import('./extensions.js').Extensions;
/** @typedef {import('./extensions.js').Extensions} Extensions */
/** A server has no `HTMLElement`, and must still be able to import this. */
declare const Base: {
    new (): HTMLElement;
    prototype: HTMLElement;
};
/** @param {Element} element */
export declare const hostOf: (element: Element) => Host;
/** Sets an attribute, or removes it for an empty value. @param {Element} element @param {string} name @param {unknown} value */
export declare function reflect(element: Element, name: string, value: unknown): void;
/** @param {Element} element @param {Host['properties']} properties */
export declare function assign(element: Element, properties: Host['properties']): void;
export declare class RoostElement extends Base {
    /** The English labels, by the keys that `labels` takes. */
    static defaultLabels: Readonly<{
        close: string;
        chats: string;
        newGroup: string;
        backToChats: string;
        self: string;
        deletedUser: string;
        group: string;
        unread: string;
        online: string;
        offline: string;
        members: string;
        oneMember: string;
        typing: string;
        pin: string;
        pinned: string;
        hide: string;
        hideText: string;
        hideAction: string;
        block: string;
        messages: string;
        write: string;
        writeTo: string;
        send: string;
        save: string;
        editing: string;
        cancel: string;
        edit: string;
        recall: string;
        discard: string;
        newest: string;
        nothing: string;
        edited: string;
        answer: string;
        answering: string;
        answers: string;
        toOriginal: string;
        earlier: string;
        absent: string;
        thread: string;
        openThread: string;
        closeThread: string;
        inThread: string;
        oneReply: string;
        replies: string;
        threadMessages: string;
        writeThread: string;
        writeThreadTo: string;
        system: string;
        streaming: string;
        interrupted: string;
        report: string;
        reportTitle: string;
        reportReason: string;
        reported: string;
        reportFailed: string;
        reactWith: string;
        reacted: string;
        reactions: string;
        waiting: string;
        stored: string;
        read: string;
        refused: string;
        blocked: string;
        forbidden: string;
        too_large: string;
        not_a_member: string;
        not_found: string;
        bad_request: string;
        restored: string;
        gone: string;
        goneMany: string;
        said: string;
        tookBack: string;
        binary: string;
        today: string;
        yesterday: string;
        attach: string;
        dropHere: string;
        attached: string;
        uploading: string;
        uploadWaits: string;
        cancelUpload: string;
        removeFile: string;
        tooMany: string;
        tooLarge: string;
        overQuota: string;
        uploadFailed: string;
        unnamed: string;
        pictureNamed: string;
        audioNamed: string;
        videoNamed: string;
        fileNamed: string;
        files: string;
        openPicture: string;
        unavailable: string;
        groupName: string;
        groupWith: string;
        groupOthers: string;
        create: string;
        newChat: string;
        userId: string;
        start: string;
        chatWith: string;
        chatsOf: string;
        noChats: string;
        choose: string;
        notMember: string;
        failed: string;
        searchAll: string;
        searchHere: string;
        searchMessages: string;
        closeSearch: string;
        searchIn: string;
        allChats: string;
        filters: string;
        filtersSet: string;
        searchSender: string;
        nameOrId: string;
        searchFrom: string;
        searchTo: string;
        searchHint: string;
        searching: string;
        searchOffline: string;
        results: string;
        noResults: string;
        oneResult: string;
        manyResults: string;
        resultsSoFar: string;
        moreResults: string;
        searchAgain: string;
        searchIncomplete: string;
        searchOff: string;
        searchTooLong: string;
        searchTooOften: string;
        searchPrefix: string;
        searchNoWord: string;
        searchDates: string;
        searchNoSender: string;
        connecting: string;
        loading: string;
        no_connection: string;
        not_durable: string;
        draft: string;
        missing_token: string;
        unsupported: string;
        bad_token: string;
        bad_nodes: string;
        bad_client: string;
        no_token: string;
        unauthorized: string;
        logged_out: string;
        closed: string;
        more: string;
        messageActions: string;
        copyText: string;
        copyCode: string;
        copied: string;
        notCopied: string;
        recallTitle: string;
        recallText: string;
        notSent: string;
        tooFast: string;
        tooMuchToday: string;
        tooManyFilesToday: string;
        tooManyChatsToday: string;
        resend: string;
        retry: string;
        saving: string;
        finishEdit: string;
        stop: string;
        newMessages: string;
        markUnread: string;
        mentionsYou: string;
        suggestions: string;
        threadOf: string;
        pinMessage: string;
        unpinMessage: string;
        pinnedMessages: string;
        allPins: string;
        whoReacted: string;
        whoRead: string;
        readBy: string;
        notReadBy: string;
        nobody: string;
        showMore: string;
        readOnly: string;
        youAreMuted: string;
        youAreMutedUntil: string;
        record: string;
        recording: string;
        stopRecording: string;
        discardRecording: string;
        voiceMessage: string;
        noMicrophone: string;
        previousPicture: string;
        nextPicture: string;
        pictureOf: string;
        gif: string;
        fileSize: string;
        details: string;
        rename: string;
        muteChat: string;
        addMembers: string;
        add: string;
        findPeople: string;
        nobodyFound: string;
        deselect: string;
        you: string;
        owner: string;
        admin: string;
        muted: string;
        manage: string;
        makeAdmin: string;
        dismissAdmin: string;
        mute: string;
        unmute: string;
        remove: string;
        removeTitle: string;
        removeText: string;
        ban: string;
        banTitle: string;
        banText: string;
        banned: string;
        unban: string;
        leave: string;
        leaveGroup: string;
        leaveChannel: string;
        leaveTitle: string;
        leaveText: string;
        cannotWrite: string;
        noFiles: string;
        noMessages: string;
        observing: string;
        lifetime: string;
        slowMode: string;
        tooSoon: string;
        conflict: string;
        overwrite: string;
        discardEdit: string;
        thinking: string;
        regenerate: string;
        sources: string;
        taskDone: string;
        taskOpen: string;
        forward: string;
        findChat: string;
        noChatFound: string;
        forwarded: string;
    }>;
    static observedAttributes: string[];
    /** @param {string} style @param {(context: import('./context.js').Context) => import('./host.js').View} create */
    constructor(style: string, create: (context: import('./context.js').Context) => import('./host.js').View);
    /**
     * The client in use. One that you set takes the place of `nodes` and the token, and is never closed by the element.
     * @returns {import('../roost.js').Roost | undefined}
     */
    get client(): import('../roost.js').Roost | undefined;
    set client(client: import('../roost.js').Roost | undefined);
    /**
     * A token, or a function that returns a fresh one. Setting it does not write the attribute.
     * @returns {import('../roost.js').Options['token'] | undefined}
     */
    get token(): import('../roost.js').Options['token'] | undefined;
    set token(token: import('../roost.js').Options['token'] | undefined);
    /** Where to fetch tokens. */
    get tokenUrl(): string;
    set tokenUrl(url: string);
    /** The nodes' addresses, separated by commas or spaces. @returns {string} */
    get nodes(): string;
    /** @param {string | string[]} nodes */
    set nodes(nodes: string | string[]);
    /** Names users whose profile has no name. @returns {((user: string) => string | undefined) | undefined} */
    get names(): ((user: string) => string | undefined) | undefined;
    set names(names: ((user: string) => string | undefined) | undefined);
    /** Replaces any of the labels. @returns {Extensions['labels']} */
    get labels(): Extensions['labels'];
    set labels(labels: Extensions['labels']);
    /** Finds people by name. @returns {Extensions['findPeople']} */
    get findPeople(): Extensions['findPeople'];
    set findPeople(findPeople: Extensions['findPeople']);
    /** Draws the pictures of users and groups. @returns {Extensions['renderAvatar']} */
    get renderAvatar(): Extensions['renderAvatar'];
    set renderAvatar(renderAvatar: Extensions['renderAvatar']);
    /** The list shows only the conversations with this label. */
    get label(): string;
    set label(label: string);
    /** Whether the list leaves out conversations without a message. */
    get hideEmpty(): boolean;
    set hideEmpty(hides: boolean);
    /** Chooses the conversations that the list shows. @returns {Extensions['filter']} */
    get filter(): Extensions['filter'];
    set filter(filter: Extensions['filter']);
    /** Draws the content of the list's rows. @returns {Extensions['renderRow']} */
    get renderRow(): Extensions['renderRow'];
    set renderRow(renderRow: Extensions['renderRow']);
    /** Focuses the message field of a chat, or the current row of a list. @override */
    focus(): void;
    connectedCallback(): void;
    disconnectedCallback(): void;
    /** @param {string} name @param {string | null} _before @param {string | null} value */
    attributeChangedCallback(name: string, _before: string | null, value: string | null): void;
}
export {};
