import type { Context } from './context.js';
import type { Mention } from './links.js';
import type { Content } from './render.js';
import type { Message } from '../types.js';
/**
 * The format in which a message can be rendered now. The first Markdown message starts loading the parser.
 * @param {Context} context @param {Message} message
 */
export declare function formatOf(context: Context, { content_type, body }: Message): "markdown" | "pending" | "text";
/** A Markdown message as one line of plain text. @param {Context} context @param {Message} message */
export declare const plainTextOf: (context: Context, message: Message) => string | undefined;
/**
 * @param {Context} context @param {Message} message @param {Mention[]} mentions
 * @param {string} owner unique among the messages on the screen
 * @returns {Content[] | undefined}
 */
export declare function drawMarkdown(context: Context, message: Message, mentions: Mention[], owner: string): Content[] | undefined;
