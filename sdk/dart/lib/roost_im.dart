/// A client for Roost, the instant-messaging server. Start with `Roost.open`.
library;

export 'src/conversation_list.dart' show ConversationList;
export 'src/exception.dart' show RoostException;
export 'src/file_store.dart' show FileStore;
export 'src/history.dart' show History, NewerHistory;
export 'src/json.dart' show Json;
export 'src/model.dart';
export 'src/operations.dart';
export 'src/retention.dart';
export 'src/roost.dart';
export 'src/store.dart';
export 'src/value_stream.dart' show ValueStream;
export 'src/wire.dart';
