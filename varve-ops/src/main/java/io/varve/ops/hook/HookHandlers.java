// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.MailTarget;
import io.varve.api.hook.NameHook;
import io.varve.api.hook.SetHook;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The handlers of [HookOperations].
public final class HookHandlers {
  static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(60);
  private static final Duration MAX_TIMEOUT = Duration.ofHours(1);

  private HookHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(HookOperations.SET, HookHandlers::set);
    handlers.add(
        HookOperations.LIST,
        (_, context) -> {
          List<Hook> hooks = new HookStore(context.home()).list(context::warn);
          new HookCoverage(context).warnOfUnmatched(hooks);
          return hooks;
        });
    handlers.add(
        HookOperations.REMOVE,
        (request, context) -> {
          HookStore store = new HookStore(context.home());
          Hook hook = store.require(request.name());
          store.delete(request.name());
          new Deliveries(context).forget(hook, context::warn);
          return hook;
        });
    handlers.add(HookOperations.TEST, HookHandlers::test);
  }

  private static Hook set(SetHook request, OperationContext context) throws IOException {
    String command = request.command();
    String url = request.url();
    if (Stream.of(command != null, url != null, !request.mail().isEmpty())
                .filter(given -> given)
                .count()
            != 1
        || (command != null && (command.isBlank() || command.contains("\0")))) {
      throw ApiException.usage(
          "a hook needs one of `command`, `url` and `mail`", "see: varve hook set --help");
    }
    if (url != null && !isHttp(url)) {
      throw ApiException.usage(
          "`url` is not an http or https URL", "give one such as https://example.org/varve");
    }
    if (request.required() && request.on() != HookEvent.BEFORE_SNAPSHOT) {
      throw ApiException.usage("`required` applies only to before-snapshot", "leave it out");
    }
    if (request.match() != null
        && Set.of(HookEvent.UPKEEP_OK, HookEvent.REPORT).contains(request.on())) {
      throw ApiException.usage(
          "`match` does not apply to " + Enums.word(request.on()), "leave it out");
    }
    HookStore store = new HookStore(context.home());
    MailTarget mail = MailSettings.target(request);
    Hook hook =
        new Hook(
            request.name(),
            request.on(),
            request.match(),
            command,
            url,
            timeout(request.timeout()).toSeconds(),
            request.required(),
            mail);
    store.put(hook, mail == null ? null : MailSettings.password(request, mail, store));
    Deliveries deliveries = new Deliveries(context);
    if (hook.on() != HookEvent.FAILURE
        && deliveries.waiting(context::warn).containsKey(hook.name())) {
      deliveries.forget(hook, context::warn);
      context.warn("its undelivered alerts are discarded, because it is no longer a failure hook");
    }
    new HookCoverage(context).warnOfUnmatched(List.of(hook));
    return hook;
  }

  private static boolean isHttp(String url) {
    try {
      URI uri = URI.create(url);
      return uri.getHost() != null
          && uri.getUserInfo() == null
          && ("http".equals(uri.getScheme()) || "https".equals(uri.getScheme()));
    } catch (IllegalArgumentException _) {
      return false;
    }
  }

  private static Duration timeout(@Nullable String text) {
    String cure = "give a time from 1s to 1h";
    try {
      Duration timeout = text == null ? DEFAULT_TIMEOUT : TimeSpan.parse(text);
      if (timeout.toSeconds() < 1 || timeout.compareTo(MAX_TIMEOUT) > 0) {
        throw ApiException.usage("`timeout` is out of range", cure);
      }
      return timeout;
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`timeout`: " + e.getMessage(), cure);
    }
  }

  private static Hook test(NameHook request, OperationContext context) throws IOException {
    Hook hook = new HookStore(context.home()).require(request.name());
    String failure =
        new HookCall(context, "test")
            .with("text", "Varve: a test of hook " + hook.name())
            .run(hook);
    new Deliveries(context).record(hook, failure, context::warn);
    if (failure != null) {
      throw new ApiException(
          Problem.of(
              422,
              "hook-failed",
              failure,
              "Correct its server, or its settings with 'varve hook set', and repeat the test."));
    }
    return hook;
  }
}
