// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.token;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Role;
import io.varve.api.token.Token;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TokenStoreTest {
  private static final Token BOT = viewer("bot");

  @TempDir(factory = MemoryFolder.class)
  Path home;

  private TokenStore store;
  private String bearer;

  @BeforeEach
  void create() throws IOException {
    store = new TokenStore(home);
    bearer = store.create(BOT);
  }

  private static Token viewer(String name) {
    return new Token(name, Role.VIEWER, List.of("main"), Instant.EPOCH, null);
  }

  private static void assertFails(String code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo(code));
  }

  @Test
  void onlyTheWholeSecretFindsAToken() throws IOException {
    assertThat(store.find(bearer)).isEqualTo(BOT);
    assertThat(store.find("varve_bot_" + "0".repeat(64))).isNull();
    assertThat(store.find(bearer.replace("_bot_", "_other_"))).isNull();
    assertThat(store.find("bot")).isNull();
  }

  @Test
  void aRevokedSecretDoesNotReturnWithItsName() throws IOException {
    assertThat(store.revoke("bot")).isEqualTo(BOT);
    assertThat(store.find(bearer)).isNull();
    assertFails("token-not-found", () -> store.revoke("bot"));

    store.create(BOT);
    assertThat(store.find(bearer)).isNull();
  }

  @Test
  void aNameIsUniqueAndNeverAPath() throws IOException {
    assertFails("token-exists", () -> store.create(BOT));
    assertFails("usage", () -> store.create(viewer("../bot")));
    assertFails("token-not-found", () -> store.revoke("../tokens/bot"));

    String entry = store.entries().get("bot");
    store.replaceAll(Map.of("bot", entry, "../outside", entry));
    assertThat(home.resolve("outside.json")).doesNotExist();
    assertThat(store.find(bearer)).isEqualTo(BOT);
  }

  @Test
  void replacingAllTokensRevokesThoseThatAreMissingOrChanged() throws IOException {
    String missing = store.create(viewer("missing"));
    TokenStore peer = new TokenStore(Files.createDirectory(home.resolve("peer")));
    String renewed = peer.create(BOT);
    peer.create(viewer("added"));

    store.replaceAll(peer.entries());

    assertThat(store.find(missing)).isNull();
    assertThat(store.find(bearer)).isNull();
    assertThat(store.find(renewed)).isEqualTo(BOT);
    assertThat(store.list(Assertions::fail)).containsExactly(viewer("added"), BOT);
  }

  @Test
  void aRestrictionThatIsMissingOrUnknownInvalidatesTheToken() throws IOException {
    String entry = store.entries().get("bot");
    String pools = "\"pools\":[\"main\"],";
    for (String changed : List.of("", pools + "\"networks\":[],")) {
      store.replaceAll(Map.of("bot", entry.replace(pools, changed)));

      assertThatIOException().isThrownBy(() -> store.find(bearer));
      List<String> unreadable = new ArrayList<>();
      assertThat(store.list(unreadable::add)).isEmpty();
      assertThat(unreadable).hasSize(1);
    }
  }

  @Test
  void aTokenIsInvalidFromItsExpiryOn() {
    Instant end = Instant.ofEpochSecond(60);
    Token token = new Token("bot", Role.VIEWER, List.of(), Instant.EPOCH, end);

    assertThat(token.isExpiredAt(end.minusNanos(1))).isFalse();
    assertThat(token.isExpiredAt(end)).isTrue();
    assertThat(BOT.isExpiredAt(Instant.MAX)).isFalse();
  }
}
