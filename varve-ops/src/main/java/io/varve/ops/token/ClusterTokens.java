// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.token;

import io.varve.api.token.Token;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.json.ApiJson;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import tools.jackson.core.JacksonException;

/// The tokens of a cluster, in its store. Each server mirrors them into its [TokenStore], so they
/// keep working without a quorum and survive a rebuild.
public final class ClusterTokens {
  /// Followed by the token's name. The value is the content of its file.
  public static final String PREFIX = "tokens/";

  private final ClusterStore store;

  ClusterTokens(ClusterStore store) {
    this.store = store;
  }

  String create(Token token) {
    String bearer = TokenStore.newBearer(token.name());
    if (!store.compareAndSet(
        PREFIX + token.name(),
        ClusterStore.ABSENT,
        TokenStore.encode(token, bearer),
        ClusterStore.Lifetime.PERMANENT)) {
      throw TokenStore.exists(token.name());
    }
    return bearer;
  }

  List<Token> list(Consumer<String> unreadable) {
    List<Token> tokens = new ArrayList<>();
    for (ClusterStore.Entry entry : store.list(PREFIX)) {
      try {
        tokens.add(TokenStore.decode(entry.value()).token());
      } catch (JacksonException _) {
        unreadable.accept(entry.key() + " is not a token of this version of Varve");
      }
    }
    return tokens;
  }

  Token revoke(String name) {
    ClusterStore.Entry entry =
        store.get(PREFIX + name).orElseThrow(() -> TokenStore.notFound(name));
    // Lenient, so that a token of a newer version can be revoked.
    Token token = ApiJson.read(entry.value(), TokenStore.Entry.class).token();
    store.delete(entry.key());
    return token;
  }
}
