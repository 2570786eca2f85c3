package vault

// Settings says of each setting of a key whether it can be chosen.
func Settings() map[string]bool {
	all := map[string]bool{}
	for _, s := range settings {
		all[s.name] = s.fixed == ""
	}
	return all
}

// Routes returns the rows of all tables, each as its table and its key.
func Routes() []string {
	all := []string{"login"}
	for table, routes := range map[string]map[string]route{
		"transit": transitRoutes, "key": keyRoutes, "kv": kvRoutes, "token": tokenRoutes, "mount": mountRoutes,
	} {
		for key := range routes {
			all = append(all, table+" "+key)
		}
	}
	return all
}
