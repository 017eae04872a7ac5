package daemon

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// findViolations checks a JSON value against an OpenAPI schema. It is stricter than OpenAPI: an object may
// have only the listed properties, so that the file cannot fall behind. An unknown keyword is a violation.
func findViolations(path string, schema object, value any) (found []string) {
	if schema == nil {
		return []string{path + " is not described"}
	}
	fields, _ := value.(object)
	items, _ := value.([]any)
	text, _ := value.(string)
	for keyword, rule := range schema {
		ok := true
		switch keyword {
		case "description", "additionalProperties":
		case "type":
			ok = hasType(value, rule.(string))
		case "enum":
			ok = slices.Contains(rule.([]any), value)
		case "maxLength":
			ok = len(text) <= rule.(int)
		case "format":
			_, err := time.Parse(time.RFC3339, text)
			ok = rule == "date-time" && err == nil
		case "required":
			ok = !slices.ContainsFunc(rule.([]any), func(key any) bool { return fields[key.(string)] == nil })
		case "properties":
			for key, field := range fields {
				found = append(found, findViolations(path+"."+key, descend(schema, keyword, key), field)...)
			}
		case "items":
			for _, item := range items {
				found = append(found, findViolations(path+"[]", rule.(object), item)...)
			}
		case "allOf":
			for _, part := range rule.([]any) {
				found = append(found, findViolations(path, part.(object), value)...)
			}
		default:
			ok = false
		}
		if !ok {
			found = append(found, fmt.Sprintf("%s violates %s: %v", path, keyword, rule))
		}
	}
	return found
}

func hasType(value any, name string) bool {
	switch value := value.(type) {
	case object:
		return name == "object"
	case []any:
		return name == "array"
	case string:
		return name == "string"
	case bool:
		return name == "boolean"
	case float64:
		return name == "number" || name == "integer" && value == math.Trunc(value)
	}
	return false
}
