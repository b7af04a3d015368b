-- Prints the tables as lines for `roost import`, which sorts them itself.

SET NAMES utf8mb4;
-- The zone in which the DATETIME columns were written.
SET time_zone = '+00:00';
START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY;

SELECT JSON_OBJECT('user', JSON_OBJECT('id', id, 'name', name)) FROM users;

SELECT JSON_OBJECT('relation', JSON_OBJECT(
  'user', user_id, 'other', friend_id, 'contact', NOT blocked, 'blocked', blocked
)) FROM friends;

SELECT JSON_OBJECT('conversation', JSON_OBJECT(
  'id', id,
  'kind', IF(is_direct, 'direct', 'group'),
  'name', name,
  'users', IF(is_direct, (SELECT JSON_ARRAYAGG(user_id) FROM room_members WHERE room_id = rooms.id), NULL),
  'created_at_ms', ROUND(UNIX_TIMESTAMP(created_at) * 1000)
)) FROM rooms;

-- Without `read`, a member has read everything. Here NULL means nothing, which is 0.
SELECT JSON_OBJECT('member', JSON_OBJECT(
  'conversation', room_id,
  'user', user_id,
  'role', role,
  'joined_at_ms', ROUND(UNIX_TIMESTAMP(joined_at) * 1000),
  'read', COALESCE(last_read_id, 0)
)) FROM room_members;

SELECT JSON_OBJECT('message', JSON_OBJECT(
  'conversation', room_id,
  'id', id,
  'sender', sender_id,
  'at_ms', ROUND(UNIX_TIMESTAMP(sent_at) * 1000),
  'body', body,
  'reply_to', reply_to_id
)) FROM messages;

COMMIT;
