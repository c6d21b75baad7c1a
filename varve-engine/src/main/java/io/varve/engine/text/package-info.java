// SPDX-License-Identifier: Apache-2.0

/// Names, counts and times as users type and read them.
package io.varve.engine.text;
