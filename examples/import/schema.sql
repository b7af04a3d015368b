-- The old system. Its times are in UTC. Redis has what is newer than these tables:
--
--   queue:ROOM   a list of messages as JSON, which a worker copies into `messages` and then removes
--   read:ROOM    a hash of each member's last read message

CREATE TABLE users (
  id BIGINT PRIMARY KEY,
  name VARCHAR(64)
);

CREATE TABLE friends (
  user_id BIGINT NOT NULL,
  friend_id BIGINT NOT NULL,
  blocked BOOLEAN NOT NULL DEFAULT FALSE,
  PRIMARY KEY (user_id, friend_id)
);

CREATE TABLE rooms (
  id BIGINT PRIMARY KEY,
  name VARCHAR(64),
  is_direct BOOLEAN NOT NULL,
  created_at DATETIME(3) NOT NULL
);

CREATE TABLE room_members (
  room_id BIGINT NOT NULL,
  user_id BIGINT NOT NULL,
  role ENUM('owner', 'admin', 'member') NOT NULL,
  joined_at DATETIME(3) NOT NULL,
  last_read_id BIGINT,
  PRIMARY KEY (room_id, user_id)
);

CREATE TABLE messages (
  id BIGINT PRIMARY KEY,
  room_id BIGINT NOT NULL,
  sender_id BIGINT NOT NULL,
  sent_at DATETIME(3) NOT NULL,
  body TEXT NOT NULL,
  reply_to_id BIGINT
);
