SET NAMES utf8mb4;
INSERT INTO users VALUES (1, 'Ann'), (2, 'Bob');
INSERT INTO friends VALUES (1, 2, FALSE);
INSERT INTO rooms VALUES (1, 'Lunch', FALSE, '2021-03-01 09:00'), (2, NULL, TRUE, '2021-03-02 09:00');
INSERT INTO room_members VALUES
  (1, 1, 'owner', '2021-03-01 09:00', 2),
  (1, 2, 'member', '2021-03-01 09:00', 2),
  (2, 1, 'member', '2021-03-02 09:00', 3),
  (2, 2, 'member', '2021-03-02 09:00', NULL);
INSERT INTO messages VALUES
  (1, 1, 1, '2021-03-01 11:30', 'Noodles?', NULL),
  (2, 1, 2, '2021-03-01 11:31', '好 👍', 1),
  (3, 2, 1, '2021-03-02 09:00', 'Thanks for lunch', NULL);
