name: roost_im
description: A client for Roost, the instant-messaging server, with an offline store and an outbox that sends exactly once.
version: 0.2.0

environment:
  sdk: ^3.8.0

platforms:
  android:
  ios:
  linux:
  macos:
