// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

public record HookResults(
    @Doc("Why hooks have failed.") List<String> failures,
    @Doc("The required hook that has failed, as the last one.") @Nullable String required) {}
