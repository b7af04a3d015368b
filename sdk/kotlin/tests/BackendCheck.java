import com.sun.net.httpserver.HttpServer;
import im.roost.Backend;
import im.roost.RoostException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Uses Backend from Java, against real nodes. Its arguments are the nodes, an admin's token and an address that is down. */
public class BackendCheck {
    public static void main(String[] args) throws Exception {
        try (Backend backend = new Backend(List.of(args[2], args[2], args[0]), args[1])) {
            String group = backend.createConversation("Java", List.of("jo"));
            backend.addMember(group, "李/雷 +?");
            assert backend.conversation(group).getMembers().stream().anyMatch(one -> one.getUser().equals("李/雷 +?"));
            backend.removeMember(group, "李/雷 +?");
            assert backend.conversation(group).getMemberCount() == 1;
            Map<String, String> once = Map.of("client_id", "once");
            assert !backend.send("jo", group, "你好", once).getDuplicate();
            assert backend.send("jo", group, "你好", once).getDuplicate();
            assert backend.history(group).getMessages().get(0).getBody().equals("你好");
            expectError("not_a_member", () -> backend.send("eve", group, "hi"));
            expectError("too_large", () -> backend.send("jo", group, "x".repeat(9 << 20)));
            expectError("too_large", () -> backend.sendTo("jo", "kim", "x".repeat(9 << 20)));
            backend.deleteConversation(group);
            expectError("not_found", () -> backend.conversation(group));
            webhook(backend);
        }
        try (Backend wrong = new Backend(List.of(args[0]), "wrong"); Backend down = new Backend(List.of(args[2]), () -> args[1], 300)) {
            expectError("unauthorized", () -> wrong.createToken("jo"));
            expectError("deadline_exceeded", () -> down.createToken("jo"));
        }
    }

    private static void webhook(Backend backend) throws Exception {
        CompletableFuture<Map.Entry<byte[], Backend.Headers>> request = new CompletableFuture<>();
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            request.complete(Map.entry(exchange.getRequestBody().readAllBytes(), exchange.getRequestHeaders()::getFirst));
            exchange.sendResponseHeaders(204, -1);
        });
        server.start();
        try {
            String url = "http://127.0.0.1:" + server.getAddress().getPort();
            String secret = backend.request("PUT", "/v1/webhooks/java", Map.of("url", url)).getString("secret");
            backend.sendTo("jo", "kim", "signed");
            byte[] body = request.get().getKey();
            Backend.Headers headers = request.get().getValue();
            assert Backend.verifyWebhook(secret, body, headers).getJSONArray("events").length() > 0;
            expectError("unauthorized", () -> Backend.verifyWebhook("whsec_AAAA", body, headers));
            expectError("unauthorized", () -> Backend.verifyWebhook(secret, new byte[] {'{', '}'}, headers));
            expectError("unauthorized", () -> Backend.verifyWebhook(secret, body, name -> null));
            Thread.sleep(2_000);
            expectError("unauthorized", () -> Backend.verifyWebhook(secret, body, headers, 0));
            backend.request("DELETE", "/v1/webhooks/java");
        } finally {
            server.stop(0);
        }
    }

    private static void expectError(String code, Runnable action) {
        try {
            action.run();
        } catch (RoostException error) {
            assert error.getCode().equals(code) : error;
            return;
        }
        throw new AssertionError("not refused with " + code);
    }
}
