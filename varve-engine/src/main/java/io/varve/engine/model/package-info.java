// SPDX-License-Identifier: Apache-2.0

/// What operations take and return: enums, specs and views.
package io.varve.engine.model;
