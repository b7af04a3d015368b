import im.roost.Backend;
import java.util.List;
import java.util.Map;

public class Shop {
    public static void main(String[] args) {
        try (Backend backend = new Backend(List.of(args[0].split(",")), args[1])) {
            String order = backend.createConversation("Order 17", List.of("shop", "ann"), Map.of("key", "order-17"));
            backend.send("shop", order, "Your order has shipped");
            System.out.println("Ann's token: " + backend.createToken("ann").getToken());
        }
    }
}
