package main

// forChecks are bugs for the table of checks alone. They are so blunt that a run of a few seconds
// shows them, so they say nothing about the tests and are not in the catalogue.
var forChecks = []Mutant{
	{
		// The check of I3 judges the resource, so no bug in the library can make it fail.
		Name: "resource-accepts-old-tokens",
		File: "chaos/history/resource.go", Old: "return fencing > c.mark ||", New: "return true ||",
	},
	{
		Name: "release-keeps-the-key-for-a-day",
		File: "internal/scripts/release.lua", Old: "'DEL', KEYS[1]", New: "'PEXPIRE', KEYS[1], 86400000",
	},
	{
		Name: "release-deletes-nothing",
		File: "internal/scripts/release.lua", Old: "'DEL', KEYS[1]", New: "'EXISTS', KEYS[1]",
	},
	{
		Name: "release-hides-the-loss",
		File: "release.go", Old: "return h.errAfterLoss(op, votesOf(res.Votes))", New: "return nil",
	},
	{
		Name: "extension-moves-the-end-back",
		File: "internal/lease/extension.go", Old: "l.extensions.confirmed++", New: "l.term.End = t.Start.Add(-time.Second)",
	},
	{
		Name: "lease-lasts-two-ttls",
		File: "internal/lease/term.go", Old: "return ttl - ", New: "return 2*ttl - ",
	},
	{
		Name: "extension-takes-five-seconds",
		File: "handle.go", Old: "if ttl == 0 {", New: "time.Sleep(5 * time.Second)\nif ttl == 0 {",
	},
	{
		Name: "loss-reported-seconds-late",
		File: "internal/lease/timer.go", Old: "-min(signalLead, l.ttl/10)", New: "3 * time.Second",
	},
	{
		Name: "close-leaves-a-goroutine",
		File: "close.go", Old: "defer close(l.closed)", New: "defer close(l.closed)\ngo time.Sleep(time.Hour)",
	},
	{
		Name: "locker-leaves-a-connection", // The timer keeps the connection from the garbage collector.
		File: "internal/transport/client.go", Old: "all[i] = Of(client)",
		New: `all[i] = Of(client)
			o := client.(*redis.Client).Options()
			if conn, err := o.Dialer(context.Background(), o.Network, o.Addr); err == nil {
				time.AfterFunc(time.Hour, func() { _ = conn.Close() })
			}`,
	},
	{
		Name: "free-lock-is-called-held",
		File: "internal/scripts/acquire.lua", Old: "local owner, err\n",
		New: "if string.find(KEYS[1], 'key%-1') then return {'refused', 100, 'nobody'} end\nlocal owner, err\n",
	},
	{
		Name: "release-returns-an-undocumented-error",
		File: "release.go", Old: "lease.Succeeded\n\treturn nil", New: "lease.Succeeded\n\treturn errors.New(\"released\")",
	},
	{
		Name: "tombstone-never-expires",
		File: "internal/scripts/release.lua", Old: "if mine then", New: "redis.call('SET', KEYS[2], '')\nif mine then",
	},
	{
		Name: "token-beyond-exact-numbers",
		File: "attempt.go", Old: "a.newHandle(res.FencingToken,", New: "a.newHandle(res.FencingToken<<4,",
	},
	{
		Name: "success-is-not-recorded",
		File: "release.go", Old: "if r.Period > 0 {", New: "if false {",
	},
	{
		Name: "reader-joins-a-writer",
		File: "internal/scripts/share.lua", Old: "return err or {", New: "return 0 or {",
	},
	{
		Name: "acquire-deletes-foreign-data",
		File: "internal/scripts/acquire.lua", Old: "local owner, err\n",
		New: "for _, key in ipairs(KEYS) do\nif redis.call('PTTL', key) == -1 then redis.call('DEL', key) end\nend\n" +
			"local owner, err\n",
	},
}
