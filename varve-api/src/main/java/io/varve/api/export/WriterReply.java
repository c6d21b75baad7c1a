// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import com.fasterxml.jackson.annotation.JsonInclude;
import org.jspecify.annotations.Nullable;

/// The result of a [WriterRequest].
///
/// @param pauseNanos for `switch`
/// @param changed for `look-again`
@JsonInclude(JsonInclude.Include.NON_NULL)
public record WriterReply(@Nullable Long pauseNanos, @Nullable Boolean changed) {}
