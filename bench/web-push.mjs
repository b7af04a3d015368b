// The peer in `bench.py`: sends notifications with Node's `web-push`, as a gateway would. Standard input has the job.

import { readFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { createRequire } from 'node:module'

/**
 * @type {{ installed: string, ca: string, vapid: object, subscriptions: object[], each: number, payload: string,
 *   atOnce: number }}
 */
const job = JSON.parse(readFileSync(0, 'utf8'))
const library = await import(createRequire(`${job.installed}/`).resolve('web-push'))
/** @type {{ sendNotification(subscription: object, payload: string, options: object): Promise<unknown> }} */
const webPush = library.default ?? library
const agent = new Agent({ keepAlive: true, ca: readFileSync(job.ca) })
const options = { agent, vapidDetails: job.vapid, urgency: 'high', topic: 'conversation' }
const waiting = Array.from({ length: job.each }, () => job.subscriptions).flat()

async function send() {
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    await webPush.sendNotification(next, job.payload, options)
  }
}

await Promise.all(Array.from({ length: job.atOnce }, send))
agent.destroy()
